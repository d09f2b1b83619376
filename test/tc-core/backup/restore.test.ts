// What a restore refuses, and what it leaves when it is interrupted.

import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { BackupWriter } from '../../../tc-core/backup/file.ts'
import { checkBackup, restore } from '../../../tc-core/backup/restore.ts'
import { bootstrap } from '../../../tc-core/cluster/metadata/bootstrap.ts'
import { Keys } from '../../../tc-core/replication/keys.ts'
import { encodeRecord, RecordKind } from '../../../tc-core/replication/record.ts'
import { StorageError } from '../../../tc-core/storage/common/port.ts'
import { MemoryData, openMemory } from '../../../tc-core/storage/memory.ts'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { runs } from '../../support/runs.ts'
import { controlled } from '../../support/storage.ts'
import { VirtualCluster } from '../cluster/virtual-cluster.ts'
import { statesIn } from './restored.ts'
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
  for (let at = 0; at < intact.length; at += runs(19, 5))
    damaged.push(intact.subarray(0, at), Buffer.from(intact.with(at, intact[at]! ^ 0x10)))
  for (const bytes of damaged) {
    writeFileSync(path, bytes)
    await t.throwsAsync(checkBackup(path), { code: 'SEATA_BACKUP_DAMAGED' })
  }
})

test('a backup is not hindered by the remains of another one, and keeps a file that has appeared meanwhile', (t) => {
  const folder = temporaryDirectory(t)
  const path = join(folder, 'backup')
  // In containers, processes often have the same id.
  const [slow, quick] = [new BackupWriter(path), new BackupWriter(path)]
  const summary = { cluster: 'test', storeId: '', at: 2, fragments: 1, stores: 1 }
  quick.finish(summary)
  const newer = readFileSync(path)
  t.throws(() => slow.finish({ ...summary, at: 1 }), { message: /exists, and is not overwritten/ })
  for (const file of [slow, quick]) file.close()
  t.deepEqual(readFileSync(path), newer)
  t.deepEqual(readdirSync(folder), ['backup'])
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

test('a repeated restore writes the same cluster log, so a late write of the first attempt changes nothing', async (t) => {
  const { path } = await withOneTransaction(t)
  const target = new VirtualCluster()
  const head = new Keys('test', 'meta').entry(1)
  const first = controlled(target.data, {
    before(kind, key) {
      if (kind === 'set' && key === head) throw new StorageError('the disk is full')
    }
  })
  await t.throwsAsync(restoreTo(target, path, { first }), { message: /disk is full/ })
  const written = () => [...target.data.values].filter(([key]) => key !== head)
  const before = written()
  await target.advance(1_000)
  await restoreTo(target, path)
  t.deepEqual(written(), before)
})

test('a restore that is repeated with another further store checks that this one is empty', async (t) => {
  const source = new VirtualCluster({ fragments: 2 })
  const [used, fresh] = [new MemoryData(), new MemoryData()]
  await source.node(1, { stores: [openMemory(used)] })
  await source.gatewayTo([1])
  const path = await backupOf(t, source, { further: async () => [openMemory(used)] })
  const target = new VirtualCluster()
  const first = controlled(target.data, {
    before(kind) {
      if (kind === 'set') throw new StorageError('the disk is full')
    }
  })
  await t.throwsAsync(restoreTo(target, path, { first, further: [openMemory(fresh)] }), { message: /disk is full/ })
  const before = new Map(used.values)
  await t.throwsAsync(restoreTo(target, path, { further: [openMemory(used)] }), { message: /is not empty/ })
  t.deepEqual(used.values, before)
  await restoreTo(target, path, { further: [openMemory(fresh)] })
  t.false(fresh.values.has('{test:meta}:restoring'))
})

test('the first store of an interrupted restore cannot become a further one', async (t) => {
  const source = new VirtualCluster({ fragments: 2 })
  const used = new MemoryData()
  await source.node(1, { stores: [openMemory(used)] })
  await source.gatewayTo([1])
  const path = await backupOf(t, source, { further: async () => [openMemory(used)] })
  const [a, b] = [new VirtualCluster(), new VirtualCluster()]
  const full = controlled(b.data, {
    before(kind) {
      if (kind.startsWith('set')) throw new StorageError('the disk is full')
    }
  })
  await t.throwsAsync(restoreTo(a, path, { further: [full] }), { message: /disk is full/ })
  await t.throwsAsync(restoreTo(b, path, { further: [openMemory(a.data)] }), { message: /is not empty/ })
  await restoreTo(a, path, { further: [openMemory(b.data)] })
})

test('a marker that a finished restore could not delete does not let another one overwrite that store', async (t) => {
  const source = new VirtualCluster({ fragments: 2 })
  const [original, restored] = [new MemoryData(), new MemoryData()]
  await source.node(1, { stores: [openMemory(original)] })
  await source.gatewayTo([1])
  const path = await backupOf(t, source, { further: async () => [openMemory(original)] })
  const further = controlled(restored, {
    before(kind) {
      if (kind === 'delete') throw new StorageError('the disk is full')
    }
  })
  await t.throwsAsync(restoreTo(new VirtualCluster(), path, { further: [further] }), { message: /disk is full/ })
  t.true(restored.values.has('{test:meta}:restoring'))
  const again = restoreTo(new VirtualCluster(), path, { further: [openMemory(restored)] })
  await t.throwsAsync(again, { message: /is not empty/ })
})

test('nor does a marker that arrives after another restore has filled that store', async (t) => {
  const source = new VirtualCluster({ fragments: 2 })
  const [original, late, shared] = [new MemoryData(), new MemoryData(), new MemoryData()]
  await source.node(1, { stores: [openMemory(original)] })
  await source.gatewayTo([1])
  const path = await backupOf(t, source, { further: async () => [openMemory(original)] })
  const [killed, other] = [new VirtualCluster(), new VirtualCluster()]
  const first = controlled(killed.data, {
    before(kind) {
      if (kind === 'set') throw new StorageError('the disk is full')
    }
  })
  await t.throwsAsync(restoreTo(killed, path, { first, further: [openMemory(late)] }), { message: /disk is full/ })
  await other.advance(1_000)
  await restoreTo(other, path, { further: [openMemory(shared)] })
  const { restoring } = new Keys('test', 'meta')
  shared.values.set(restoring, late.values.get(restoring)!)
  const before = new Map(shared.values)
  await t.throwsAsync(restoreTo(killed, path, { further: [openMemory(shared)] }), { message: /is not empty/ })
  t.deepEqual(shared.values, before)
})

test('the moves of transaction groups are restored', async (t) => {
  const { source } = await withOneTransaction(t)
  const key = new Keys('test', 'groups').entry(1)
  const move = encodeRecord({ kind: RecordKind.Data, index: 1, term: 1, writer: 1n, node: 'n', payload: Buffer.of(1) })
  source.data.values.set(key, move)
  const target = new VirtualCluster()
  await restoreTo(target, await backupOf(t, source))
  t.deepEqual(target.data.values.get(key), move)
})

test('a final backup has all that a process acknowledges until it finds the halt note', async (t) => {
  const source = new VirtualCluster({ fragments: 1 })
  await source.node(1)
  const { client } = await source.gatewayTo([1])
  const begun = source
    .machine('10.0.9.2')
    .sleep(100)
    .then(() => client.request({ type: 1, timeout: 60_000, transactionName: 'late' }))
  const [state] = await statesIn(await backupOf(t, source, { isFinal: true }))
  const { xid } = await source.settle(begun)
  t.truthy(state!.live(xid))
})

test('a file that is replaced after its check is not restored', async (t) => {
  const { source, path } = await withOneTransaction(t)
  const checked = await checkBackup(path)
  await source.advance(10)
  writeFileSync(path, readFileSync(await backupOf(t, source)))
  const options = {
    cluster: 'test',
    first: openMemory(new MemoryData()),
    further: [],
    clock: source.machine('10.0.9.1'),
    progress() {}
  }
  await t.throwsAsync(source.settle(restore(checked, options)), { message: /has changed meanwhile/ })
})

test('a store with only the snapshot of a fragment is not empty', async (t) => {
  const { path } = await withOneTransaction(t)
  const target = new VirtualCluster()
  target.data.values.set(new Keys('test', 0).manifest(1), Buffer.of(1))
  await t.throwsAsync(restoreTo(target, path), { message: /is not empty/ })
})

test('one store cannot take the places of two', async (t) => {
  const source = new VirtualCluster({ fragments: 2 })
  const stores = [openMemory(new MemoryData())]
  await source.node(1, { stores })
  await source.gatewayTo([1])
  const path = await backupOf(t, source, { further: async () => stores })
  const target = new VirtualCluster()
  await t.throwsAsync(restoreTo(target, path, { further: [openMemory(target.data)] }), { message: /is given twice/ })
})

test('each restore is a later generation, also by a clock that is behind', async (t) => {
  const { path } = await withOneTransaction(t)
  const [ahead, behind] = [new VirtualCluster(), new VirtualCluster()]
  ahead.time.now += 3_600_000
  await restoreTo(ahead, path)
  await restoreTo(behind, await backupOf(t, ahead))
  const generationOf = async (cluster: VirtualCluster) => (await cluster.node(1)).log.state.stores.generation
  t.true((await generationOf(behind)) > (await generationOf(ahead)))
})
