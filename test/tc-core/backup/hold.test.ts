// The hold of a restored cluster, on virtual time.

import test, { type ExecutionContext } from 'ava'
import { startUndoLogCleanup } from '../../../gateway/operations/undo-log-cleanup.ts'
import { StorageError } from '../../../tc-core/storage/common/port.ts'
import { ANN, endHold, operationsOf } from '../../support/hold.ts'
import { controlled } from '../../support/storage.ts'
import { VirtualCluster } from '../cluster/virtual-cluster.ts'
import { backupOf, restoreTo } from './virtual-backup.ts'

const RULES = { fragments: 1, settings: { maxFragments: 2 } }
const BEGIN = { type: 1, timeout: 1_000, transactionName: 'tx' }

async function restoredFrom(t: ExecutionContext, source: VirtualCluster, isPlannedMove = false) {
  const target = new VirtualCluster(RULES)
  await restoreTo(target, await backupOf(t, source), { isPlannedMove })
  return target
}

async function withOpenTransaction() {
  const source = new VirtualCluster(RULES)
  await source.node(1)
  await source.advance(3_000)
  const { client } = await source.gatewayTo([1])
  return { source, xid: await client.begin() }
}

test('a cluster adds no fragment while it is on hold, and grows afterwards', async (t) => {
  const cluster = await restoredFrom(t, (await withOpenTransaction()).source)
  const nodes = [await cluster.node(1), await cluster.node(2)]
  const { links, machine, client } = await cluster.gatewayTo([1, 2])
  await cluster.advance(30_000)
  t.is(nodes[0]!.log.state.total, 1)
  t.regex((await client.ask(BEGIN)).msg, /on hold/)
  const operations = operationsOf(links, machine)
  t.regex((await cluster.settle(operations.endHold(ANN))).refused!, /^1 undecided transaction is neither/)
  await cluster.settle(endHold(operations, 'committed'))
  await cluster.until(() => nodes[0]!.log.state.total === 2, 'a fragment for each node')
  t.deepEqual(await cluster.settle(operations.endHold(ANN)), { wasOnHold: false, refused: null })
})

test('a hold survives a further backup, even if that is restored as a planned move', async (t) => {
  const { source, xid } = await withOpenTransaction()
  const cluster = await restoredFrom(t, await restoredFrom(t, source), true)
  const { node, machine } = await cluster.single()
  t.deepEqual(await cluster.settle(endHold(operationsOf(node, machine))), [xid])
})

test('the hold follows a snapshot and any records, also if the restore is interrupted while it writes it', async (t) => {
  const source = new VirtualCluster(RULES)
  // Readers ignore a record whose term is lower than an earlier one, so the log needs a later term than the first.
  const earlier = await source.node(1)
  await source.advance(3_000)
  earlier.kill()
  await source.node(1, { snapshots: { records: 3 } })
  await source.advance(15_000)
  const { client } = await source.gatewayTo([1])
  const xids: string[] = []
  for (let count = 1; count <= 5; count++) {
    xids.push(await client.begin())
    await source.advance(1_000)
    const [path, target] = [await backupOf(t, source), new VirtualCluster(RULES)]
    let appends = 0
    const first = controlled(target.data, {
      before(kind, key) {
        if (kind === 'setIfAbsent' && key.includes(':0}:e:') && ++appends > 1) throw new StorageError('it is full')
      }
    })
    await t.throwsAsync(restoreTo(target, path, { first, isPlannedMove: false }), { message: /it is full/ })
    await restoreTo(target, path, { isPlannedMove: false })
    const { node, machine } = await target.single()
    t.deepEqual((await target.settle(endHold(operationsOf(node, machine)))).sort(), xids.toSorted())
  }
})

test('a restore fails if another record has taken the place of the hold', async (t) => {
  const [path, target] = [await backupOf(t, (await withOpenTransaction()).source), new VirtualCluster(RULES)]
  const first = controlled(target.data, {
    before(kind, key) {
      if (kind === 'setIfAbsent' && key.includes(':0}:e:')) target.data.values.set(key, Buffer.from('another'))
    }
  })
  await t.throwsAsync(restoreTo(target, path, { first, isPlannedMove: false }), { message: /is not empty/ })
})

test('a planned move is not on hold', async (t) => {
  const { source, xid } = await withOpenTransaction()
  const { client } = await (await restoredFrom(t, source, true)).single()
  t.like(await client.commit(xid), { resultCode: 1, globalStatus: 9 })
})

test('no service is told to delete undo logs until the hold has ended', async (t) => {
  const cluster = await restoredFrom(t, (await withOpenTransaction()).source)
  const { node, machine: clock } = await cluster.single()
  const operations = operationsOf(node, clock)
  let cleanups = 0
  const times = { undoLogSaveDays: 7, undoLogDeletePeriod: 1_000 }
  const calls = { overview: () => operations.overview(), deleteUndoLogs: () => void cleanups++ }
  t.teardown(startUndoLogCleanup({ ...times, ...calls, clock, logger: cluster.log }))
  await cluster.advance(200_000)
  t.is(cleanups, 0)
  await cluster.settle(endHold(operations, 'committed'))
  await cluster.until(() => cleanups > 0, 'a cleanup')
})
