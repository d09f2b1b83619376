// Limits on waiting bytes must give their room back. Showing that takes too many bytes for the quick tests.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'ava'
import { MAX_UNCONFIRMED_BYTES } from '../../tc-core/base/limits.ts'
import { openMemory } from '../../tc-core/storage/memory.ts'
import { openStorage } from '../../tc-core/storage/open.ts'
import { MAX_WAITING_BYTES } from '../../tc-core/storage/shared/connection.ts'
import { serveStorage } from '../../tc-core/storage/shared/server.ts'
import { BranchType } from '../../tc-core/wire/messages/codes.ts'
import { NodeHarness } from '../support/coordinator.ts'
import { longTest } from '../support/long-test.ts'

test('a leader writes more than may wait for its log at once', async (t) => {
  const h = new NodeHarness({ storage: openMemory() })
  await h.node.start()
  t.teardown(() => h.node.stop(0))
  const applicationData = 'x'.repeat(60_000)
  const register = { type: 11, branchType: BranchType.TCC, resourceId: 'tcc', lockKey: '', applicationData }
  for (let bytes = 0; bytes < 1.1 * MAX_UNCONFIRMED_BYTES; bytes += applicationData.length)
    t.like(await h.request({ ...register, xid: await h.begin(600_000) }), { resultCode: 1 })
})

longTest('a worker writes more than may wait for a shared store at once', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'seata-shared-'))
  t.teardown(() => rmSync(folder, { recursive: true, force: true }))
  const path = join(folder, 'socket')
  const server = await serveStorage(openMemory(), path)
  t.teardown(() => server.close())
  const storage = await openStorage(`shared:${path}`)
  t.teardown(() => storage.close())
  const [lane, value] = [storage.lane('0'), Buffer.alloc(512 * 1024)]
  for (let bytes = 0; bytes < 1.1 * MAX_WAITING_BYTES; bytes += value.length)
    await t.notThrowsAsync(lane.set('key', value))
})
