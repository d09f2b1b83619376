// `Finished` is said only by whoever can prove that the transaction does not exist.

import test from 'ava'
import { ClusterOperations } from '../../../gateway/operations/cluster-operations.ts'
import { ClusterLog } from '../../../tc-core/cluster/metadata/cluster-log.ts'
import { FragmentAdded, initialLayout, Placed } from '../../../tc-core/cluster/metadata/cluster-state.ts'
import type { Storage } from '../../../tc-core/storage/common/port.ts'
import { openMemory } from '../../../tc-core/storage/memory.ts'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { fragmentOf, transactionId } from '../../../tc-core/wire/xid.ts'
import { putRecord } from '../../sim/peers/age.ts'
import { both } from '../../sim/stage.ts'
import { storeWith } from '../../support/profile.ts'
import { VirtualCluster } from '../cluster/virtual-cluster.ts'

const FOREIGN_XID = `10.9.9.9:8091:${transactionId(900, Date.now(), 1)}`

/** Adds fragment 1 on the node n2, and begins a transaction there. */
async function beginInAddedFragment(cluster: VirtualCluster) {
  const machine = cluster.machine('10.0.9.1')
  const log = new ClusterLog({
    storage: storeWith(),
    lane: openMemory(cluster.data).lane('meta'),
    cluster: 'test',
    node: 'other',
    writer: 1n,
    now: () => machine.steady(),
    sleep: (ms) => machine.sleep(ms),
    onTrouble() {},
    abandoned: () => false
  })
  await log.change(() => [
    { type: FragmentAdded.code, fragment: 1 },
    { type: Placed.code, fragment: 1, nodes: 'n2' }
  ])
  await cluster.advance(1_100)
  const { client } = await cluster.gatewayTo([2])
  for (let n = 0; n < 100; n++) {
    const xid = await client.begin()
    if (fragmentOf(xid) === 1) return xid
    // The next batch has another key on the ring.
    await cluster.advance(100)
  }
  throw new Error('no transaction begins in the added fragment')
}

test('a single process that leads again has the fragments that others have added meanwhile', async (t) => {
  const cluster = new VirtualCluster({ fragments: 1 })
  putRecord(cluster.data.values, 'test', 1, initialLayout({ fragments: 1, lockParts: 1 }))
  const { node, client } = await cluster.single()
  const other = await cluster.node(2)
  await cluster.until(() => !node.serves(0), 'the loss of the lead')
  const xid = await beginInAddedFragment(cluster)
  t.is((await client.commit(xid)).resultCode, 0, 'while the other one leads')
  other.kill()
  await cluster.until(() => node.serves(0), 'the takeover')
  t.like(await client.commit(xid), { msg: '', globalStatus: GlobalStatus.Committed })
  t.like(await client.commit(FOREIGN_XID), { resultCode: 1, globalStatus: GlobalStatus.Finished })
})

/** A store whose reads of the cluster log can be made to stay behind. */
function lagging(cluster: VirtualCluster) {
  const real = openMemory(cluster.data)
  let old: ReadonlyMap<string, Buffer> | null = null
  const storage: Storage = {
    ...real,
    profile: { ...openMemory().profile, linearizableReads: false },
    lane: (name) => {
      const lane = real.lane(name)
      return {
        setIfAbsent: (...args) => lane.setIfAbsent(...args),
        get: (key) => lane.get(key),
        getMany: async (keys) =>
          old && name === 'meta' ? keys.map((key) => old!.get(key) ?? null) : lane.getMany(keys),
        set: (key, value) => lane.set(key, value),
        delete: (keys) => lane.delete(keys)
      }
    }
  }
  return { storage, lag: () => void (old = new Map(cluster.data.values)) }
}

/** A transaction in an added fragment, and a gateway whose only node reads a cluster log without that fragment. */
async function behindStaleReads() {
  const cluster = new VirtualCluster({ fragments: 1, replicas: 1 })
  const { storage, lag } = lagging(cluster)
  await cluster.node(1, { storage })
  const behind = await cluster.gatewayTo([1])
  await behind.committed()
  lag()
  await cluster.node(2)
  await cluster.advance(1_000)
  const routes = ['10.0.0.1', behind.machine.host].flatMap((host) => both(host, '10.0.0.2'))
  for (const route of routes) cluster.network.cut(...route)
  const xid = await beginInAddedFragment(cluster)
  for (const route of routes) cluster.network.heal(...route)
  return { cluster, xid, ...behind }
}

test('a stale read does not prove that a fragment does not exist', async (t) => {
  const { links, client, xid } = await behindStaleReads()
  t.is(links.view.total, 1)
  t.is((await client.commit(xid)).globalStatus, GlobalStatus.Committed)
})

test('operators find a transaction in a fragment that their gateway does not know yet', async (t) => {
  const { cluster, links, machine, xid } = await behindStaleReads()
  const operations = new ClusterOperations({
    upstream: links,
    runtime: machine,
    ownClients: () => [],
    others: () => []
  })
  t.like(await cluster.settle(operations.transaction(xid)), { xid, status: 'Begin' })
})

test('XIDs of other servers add nothing to the cluster log while reads are up to date, and little otherwise', async (t) => {
  const cluster = new VirtualCluster({ fragments: 1 })
  const { storage, lag } = lagging(cluster)
  await cluster.node(1, { storage })
  const { links, client, committed } = await cluster.gatewayTo([1])
  await committed()
  const { version } = links.view
  for (let n = 0; n < 3; n++)
    t.like(await client.commit(FOREIGN_XID), { resultCode: 1, globalStatus: GlobalStatus.Finished })
  t.is(links.view.version, version)
  lag()
  t.deepEqual([(await client.commit(FOREIGN_XID)).resultCode, (await client.commit(FOREIGN_XID)).resultCode], [1, 0])
  // The gateway repeats the second commit for 25 s, and the node writes one record in 10 s.
  t.is(links.view.version, version + 3)
})
