// Backups of a cluster that runs, on virtual time. Their reads are slow, so each log is seen at another moment, and is trimmed meanwhile.
import test from 'ava'
import { MAX_CUTS } from '../../../tc-core/backup/backup.ts'
import { readBackup } from '../../../tc-core/backup/file.ts'
import { checkBackup } from '../../../tc-core/backup/restore.ts'
import { StoreCalls } from '../../../tc-core/backup/store-calls.ts'
import { SettingChanged } from '../../../tc-core/cluster/metadata/cluster-state.ts'
import { MoveBegun } from '../../../tc-core/cluster/metadata/table-placement.ts'
import type { ClusterNode } from '../../../tc-core/node/cluster-node.ts'
import { Keys } from '../../../tc-core/replication/keys.ts'
import { encodeManifest } from '../../../tc-core/replication/snapshots.ts'
import { StorageError } from '../../../tc-core/storage/common/port.ts'
import { MemoryData, openMemory } from '../../../tc-core/storage/memory.ts'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { fragmentOf } from '../../../tc-core/wire/xid.ts'
import { Judge } from '../../e2e/judge.ts'
import { runs } from '../../support/runs.ts'
import { controlled } from '../../support/storage.ts'
import { VirtualCluster } from '../cluster/virtual-cluster.ts'
import { random } from '../core/random.ts'
import { contradictionsIn, statesIn } from './restored.ts'
import { backupOf, obey, restoreTo, VirtualLoad } from './virtual-backup.ts'

async function start(cluster: VirtualCluster, numbers: number[], more: Parameters<VirtualCluster['node']>[1] = {}) {
  const nodes = []
  for (const number of numbers) nodes.push(await cluster.node(number, more))
  const { client, committed } = await cluster.gatewayTo(numbers)
  return { nodes, client, committed }
}

const isEmpty = ({ health }: ClusterNode) =>
  health.fragments.every(({ transactions, locks }) => transactions + locks === 0)

async function replacedSnapshots(path: string): Promise<number> {
  const parts: number[] = []
  const { dropped } = await readBackup(path, ({ key, part }) => void (key.includes(':s:') && parts.push(part)))
  return parts.filter((part) => dropped.has(part)).length
}

test('backups under load, while tables move, have all that was acknowledged, and locks that fit their transactions', async (t) => {
  const cluster = new VirtualCluster({ settings: { sampleInterval: 100 } })
  const { client, nodes } = await start(cluster, [1, 2], { snapshots: { records: 40 } })
  const load = new VirtualLoad(client, 1)
  await cluster.until(() => load.judge.transactions.size > 20, 'the load')
  const r = random(2)
  const reader = cluster.machine('10.0.9.2')
  const first = controlled(cluster.data, {
    before: (kind, key) => (kind === 'getMany' && /\d}:e:/.test(key) ? reader.sleep(r.pick([0, 12])) : undefined)
  })
  const log = new StoreCalls('test', reader).clusterLog(openMemory(cluster.data), 'test')
  const move = (table: string, to: number[]) =>
    log.change(({ layout }) =>
      layout.tables.some((one) => one.table === table && one.move)
        ? []
        : [{ type: MoveBegun.code, resourceId: 'db', table, to, rate: 0 }]
    )
  let path = ''
  let replaced = 0
  let remoteLocks = 0
  for (let i = 0; i < runs(5, 60); i++) {
    if (i === 2) nodes[1]!.kill()
    await cluster.settle(move(`t${r.below(16)}`, [r.below(3)]))
    const known = [...load.judge.transactions.values()].map(({ xid, acknowledged }) => ({ xid, acknowledged }))
    path = await backupOf(t, cluster, { first })
    const states = await statesIn(path)
    t.deepEqual(contradictionsIn(states), [])
    for (const { xid, acknowledged } of known.slice(-50)) {
      const state = states[fragmentOf(xid)]!
      const status = state.live(xid)?.status ?? state.outcome(xid)
      t.true(status > (acknowledged ? GlobalStatus.Begin : 0), xid)
      load.judge.told(xid, status)
    }
    replaced += await replacedSnapshots(path)
    remoteLocks += states.reduce((sum, { locks }) => sum + locks.foreign.size, 0)
  }
  load.isRunning = false
  t.deepEqual(load.judge.breaches, [])
  t.log({ replaced, remoteLocks, transactions: load.judge.transactions.size })
  t.true(replaced > 0 && remoteLocks > 0)

  // The last move ends in the restored cluster, which frees every row.
  const next = new VirtualCluster()
  next.time.now = cluster.time.now
  await restoreTo(next, path)
  const restored = await start(next, [7])
  obey(restored.client, new Judge())
  const nextLog = new StoreCalls('test', next.machine('10.0.9.2')).clusterLog(openMemory(next.data), 'test')
  await next.until(() => isEmpty(restored.nodes[0]!), 'the end of all transactions and locks')
  await next.advance(1_000)
  await next.settle(nextLog.readOn())
  t.deepEqual(new Set(nextLog.state.layout.tables.map(({ move }) => move)), new Set([null]))
  t.is(await restored.committed(), 12)
})

test('other nodes finish the transactions of a cluster that was killed under load, with several stores or one', async (t) => {
  const cluster = new VirtualCluster({ fragments: 4 })
  const stores = [openMemory(new MemoryData())]
  const { client, nodes } = await start(cluster, [1, 2], { stores })
  const load = new VirtualLoad(client, 3)
  await cluster.until(() => load.judge.transactions.size > 30, 'the load')
  load.isRunning = false
  for (const node of nodes) node.kill()
  await t.throwsAsync(backupOf(t, cluster), { code: 'SEATA_STORE_REFUSED' })
  const path = await backupOf(t, cluster, { further: async () => stores })
  t.like((await checkBackup(path)).summary, { stores: 2, storeId: nodes[0]!.health.storeId })

  for (const further of [[], [openMemory(new MemoryData())]]) {
    const next = new VirtualCluster()
    next.time.now = cluster.time.now
    await restoreTo(next, path, { further })
    const { nodes: others, client, committed } = await start(next, [7], { stores: further })
    const { health } = others[0]!
    t.like(health, { storeId: nodes[0]!.health.storeId, members: [{ name: 'n7' }, undefined] })
    t.is(health.stores.length, further.length + 1)
    t.true(health.fragments.some(({ transactions }) => transactions > 0))
    obey(client, load.judge)
    await next.until(() => isEmpty(others[0]!), 'the end of all transactions and locks')
    t.is(await committed(), 12)
    // A repeated commit is answered with the outcome.
    for (const { xid } of load.judge.transactions.values())
      load.judge.told(xid, (await client.ask({ type: 7, xid, extraData: '' })).globalStatus)
    t.deepEqual(load.judge.verdict(), [])
  }
})

test('a cut counts only if the cluster log has not changed meanwhile', async (t) => {
  const cluster = new VirtualCluster()
  await start(cluster, [1])
  const log = new StoreCalls('test', cluster.machine('10.0.9.2')).clusterLog(openMemory(cluster.data), 'test')
  let changes = 0
  const changing = (times: number) =>
    controlled(cluster.data, {
      async before(kind, key) {
        if (kind !== 'read' || !key.startsWith('{test:0}:e:') || times-- <= 0) return
        await log.change(() => [{ type: SettingChanged.code, name: 'closeAfter', value: ++changes }])
      }
    })
  const { clusterLog } = await checkBackup(await backupOf(t, cluster, { first: changing(10) }))
  t.deepEqual([changes, clusterLog.size], [10, log.version])
  const message = `no backup was made: the cluster changed during each of ${MAX_CUTS} attempts: try again`
  await t.throwsAsync(backupOf(t, cluster, { first: changing(Number.POSITIVE_INFINITY) }), { message })
})

test('a backup outlasts a short failure of the store, and refuses what it cannot copy', async (t) => {
  const cluster = new VirtualCluster()
  await t.throwsAsync(backupOf(t, cluster), {
    code: 'SEATA_BACKUP_FAILED',
    message: /memory: has no data of the cluster test/
  })
  const { committed, nodes } = await start(cluster, [1])
  for (let i = 0; i < 6; i++) await committed()
  const failing = (times: number) =>
    controlled(cluster.data, {
      before(_, key) {
        if (key.startsWith('{test:1}') && times-- > 0) throw new StorageError('no leader')
      }
    })
  await t.notThrowsAsync(backupOf(t, cluster, { first: failing(20) }))
  nodes[0]!.kill()
  await t.throwsAsync(backupOf(t, cluster, { first: failing(1e6) }), { message: /the store memory: fails: no leader/ })
  await t.throwsAsync(backupOf(t, cluster, { storeId: '0000-0000-0000-0001' }), { code: 'SEATA_STORE_WRONG' })
  for (const [key, value] of cluster.data.values) if (key.includes(':c:')) value[3]! ^= 1
  await t.throwsAsync(backupOf(t, cluster), { code: 'SEATA_SNAPSHOT_CORRUPT' })
})

test('a backup gives up if each snapshot is replaced while it is read', async (t) => {
  const cluster = new VirtualCluster({ fragments: 1 })
  ;(await cluster.node(1)).kill()
  const keys = new Keys('test', 0)
  for (const [chunks, attempts] of [
    [1, 200],
    [16, 10]
  ] as const) {
    const data = new MemoryData()
    for (const [key, value] of cluster.data.values) data.values.set(key, value)
    let k = 0
    const takeSnapshot = () => {
      const index = 100 * ++k
      data.values.set(keys.manifest(k), encodeManifest({ k, index, term: 1, chunks: chunks + 1, checksum: 0 }))
      for (let i = 0; i < chunks; i++) data.values.set(keys.chunk(index, i), Buffer.of(0))
    }
    takeSnapshot()
    const first = controlled(data, { before: (_, key) => void (key === keys.chunk(100 * k, chunks) && takeSnapshot()) })
    await t.throwsAsync(backupOf(t, cluster, { first }), { message: /takes snapshots faster than they can be copied/ })
    t.is(k, attempts + 1)
  }
})
