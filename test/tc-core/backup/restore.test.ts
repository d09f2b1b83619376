// What a restore refuses, and what it leaves when it is interrupted.
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import test, { type ExecutionContext } from 'ava'
import { BackupWriter } from '../../../tc-core/backup/file.ts'
import { checkBackup } from '../../../tc-core/backup/restore.ts'
import { bootstrap } from '../../../tc-core/cluster/metadata/bootstrap.ts'
import { StorageError } from '../../../tc-core/storage/common/port.ts'
import { MemoryData, openMemory } from '../../../tc-core/storage/memory.ts'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { controlled } from '../../support/storage.ts'
import { VirtualCluster } from '../cluster/virtual-cluster.ts'
import { backupOf, restoreTo } from './virtual-backup.ts'

async function withOneTransaction(t: ExecutionContext) {
  const source = new VirtualCluster({ fragments: 1 })
  await source.node(1)
  const { client } = await source.gatewayTo([1])
  const xid = await client.begin()
  return { source, xid, path: await backupOf(t, source) }
}

test('a file is refused if it is cut anywhere, has any wrong byte, or goes on behind its end', async (t) => {
  const { path } = await withOneTransaction(t)
  t.is(statSync(path).mode & 0o777, 0o600)
  t.throws(() => new BackupWriter(path), { message: /exists, and is not overwritten/ })
  const intact = readFileSync(path)
  const damaged = [Buffer.concat([intact, Buffer.of(0)])]
  for (let at = 0; at < intact.length; at += 5)
    damaged.push(intact.subarray(0, at), Buffer.from(intact.with(at, intact[at]! ^ 0x10)))
  for (const bytes of damaged) {
    writeFileSync(path, bytes)
    await t.throwsAsync(checkBackup(path), { code: 'SEATA_BACKUP_DAMAGED' })
  }
})

test('a store that is not empty stays as it is, but another cluster may share it', async (t) => {
  const { source, path } = await withOneTransaction(t)
  const target = new VirtualCluster()
  await restoreTo(target, path)
  const before = new Map(target.data.values)
  await t.throwsAsync(restoreTo(target, path), { message: /memory: is not empty/ })
  t.deepEqual(target.data.values, before)
  await t.notThrowsAsync(restoreTo(target, path, { cluster: 'other' }))
  target.data.values.delete('{test:meta}:e:00000000000001')
  await t.throwsAsync(restoreTo(target, path), { message: /is not empty/ }, 'a fragment is left')

  const data = new MemoryData()
  const stores = { first: openMemory(data), further: [openMemory(data)] }
  await t.throwsAsync(restoreTo(source, path, stores), { message: /needs one store, but 2 are given/ })
  t.is(data.values.size, 0)
})

test('after an interruption, nothing starts on the store, and only the same restore continues', async (t) => {
  const { source, path, xid } = await withOneTransaction(t)
  const target = new VirtualCluster()
  const first = controlled(target.data, {
    before(kind, key) {
      if (kind === 'set' && key.includes(':meta}')) throw new StorageError('the disk is full')
    }
  })
  await t.throwsAsync(restoreTo(target, path, { first }), { code: 'SEATA_RESTORE_FAILED', message: /disk is full/ })
  const layout = { fragments: 1, lockParts: 1 }
  await t.throwsAsync(bootstrap(openMemory(target.data), 'test', 'local', layout), { code: 'SEATA_RESTORE_UNFINISHED' })
  await t.throwsAsync(target.node(1), { code: 'SEATA_RESTORE_UNFINISHED' })
  await source.advance(10)
  await t.throwsAsync(restoreTo(target, await backupOf(t, source)), { message: /a part of another backup/ })
  await restoreTo(target, path)
  const { client } = await target.single()
  t.like(await client.commit(xid), { globalStatus: GlobalStatus.Committed })
})
