// A store that goes back in time under running processes: they acknowledge nothing more, say why, and write nothing but a note of the loss.

import test from 'ava'
import { ClusterLog } from '../../../tc-core/cluster/metadata/cluster-log.ts'
import { FragmentAdded } from '../../../tc-core/cluster/metadata/cluster-state.ts'
import { Keys } from '../../../tc-core/replication/keys.ts'
import { encodeRecord, RecordKind } from '../../../tc-core/replication/record.ts'
import { StorageError } from '../../../tc-core/storage/common/port.ts'
import { MemoryData, openMemory } from '../../../tc-core/storage/memory.ts'
import { GlobalCommit, GlobalRollback } from '../../../tc-core/wire/messages/index.ts'
import { endHold, operationsOf } from '../../support/hold.ts'
import { storeWith, withProfile } from '../../support/profile.ts'
import { slowTest } from '../../support/slow-test.ts'
import { controlled, gate } from '../../support/storage.ts'
import { accept } from '../backup/accept.ts'
import { VirtualCluster } from '../cluster/virtual-cluster.ts'

const LOST = /the store has lost data that it had confirmed/
const BEGIN = { type: 1, timeout: 60_000, transactionName: 'tx' }

for (const linearizableReads of [true, false]) {
  for (const loss of ['an older copy', 'nothing']) {
    test(`a single process stops when its store has ${loss}; linearizable reads: ${linearizableReads}`, async (t) => {
      const cluster = new VirtualCluster({ fragments: 1 })
      let restore = cluster.backUp()
      const { node, client } = await cluster.single({
        storage: withProfile(openMemory(cluster.data), { linearizableReads })
      })
      await client.begin()
      if (loss !== 'nothing') restore = cluster.backUp()
      await client.begin()
      restore()
      const found = new Map(cluster.data.values)
      t.is((await client.ask(BEGIN)).resultCode, 0)
      t.false(node.health.ok)
      t.regex(node.health.fragments[0]!.trouble!, LOST)
      t.true(cluster.data.values.delete('{test:meta}:halt'))
      t.deepEqual(cluster.data.values, found)
      t.is(
        cluster.log.lines.filter(({ level, text }) => level === 'error' && text.startsWith('the store has lost data'))
          .length,
        1
      )
    })
  }
}

for (const linearizableReads of [true, false])
  test(`an idle process notices a loss, and notes it in the store; linearizable reads: ${linearizableReads}`, async (t) => {
    const cluster = new VirtualCluster({ fragments: 1 })
    const { node, client } = await cluster.single({
      storage: withProfile(openMemory(cluster.data), { linearizableReads })
    })
    const restore = cluster.backUp()
    await client.begin()
    restore()
    await cluster.advance(2_000)
    t.false(node.health.ok)
    t.regex(node.health.fragments[0]!.trouble!, LOST)
    t.true(cluster.data.values.has('{test:meta}:halt'))
  })

test('a status is not answered from records that the store has lost', async (t) => {
  const cluster = new VirtualCluster({ fragments: 1 })
  const { client } = await cluster.single()
  const restore = cluster.backUp()
  const xid = await client.begin()
  restore()
  t.is((await client.ask({ type: 15, xid, extraData: '' })).resultCode, 0)
})

test('a log of the same length, written by another process on the older copy, is noticed', async (t) => {
  const cluster = new VirtualCluster({ fragments: 1 })
  const first = await cluster.single()
  const restore = cluster.backUp()
  await first.client.begin()
  await first.client.begin()
  const { index } = first.node.health.fragments[0]!
  first.machine.pause()
  restore()
  const second = await cluster.single()
  t.is(second.node.health.fragments[0]!.index, index)
  first.machine.resume()
  t.is((await first.client.ask(BEGIN)).resultCode, 0)
  t.regex(first.node.health.fragments[0]!.trouble!, LOST)
})

test('a record that a snapshot has replaced is no loss', async (t) => {
  const cluster = new VirtualCluster({ fragments: 1 })
  const { node, client } = await cluster.single({ snapshots: { records: 1 } })
  for (let n = 0; n < 4; n++) {
    t.is((await client.ask(BEGIN)).resultCode, 1)
    await cluster.advance(1_500)
  }
  const { index, snapshotIndex, trouble } = node.health.fragments[0]!
  t.true(index - snapshotIndex <= 1)
  t.is(trouble, null)
})

for (const [moment, kind, part] of [
  ['its manifest', 'setIfAbsent', ':s:'],
  ['the trim', 'get', ':s:00000000000001']
] as const) {
  test(`a store that loses a snapshot before ${moment} keeps its records`, async (t) => {
    const cluster = new VirtualCluster({ fragments: 1 })
    const { values } = cluster.data
    const keysWith = (text: string) => [...values.keys()].filter((key) => key.includes(text))
    let isLost = false
    const before = (call: string, key: string) => {
      if (isLost || call !== kind || !key.includes(part) || keysWith(':c:').length === 0) return
      isLost = true
      for (const lost of [...keysWith(':c:'), ...keysWith(':s:')]) values.delete(lost)
    }
    const storage = withProfile(controlled(cluster.data, { before }), { embedded: false })
    const { node, client } = await cluster.single({ storage, snapshots: { records: 3 } })
    const xids = [await client.begin(), await client.begin()]
    await cluster.until(() => !node.health.ok, 'the loss')
    t.deepEqual(keysWith(':s:'), [])
    await accept(cluster)
    const next = await cluster.single()
    t.deepEqual(
      (await cluster.settle(endHold(operationsOf(next.node, next.machine), 'committed'))).sort(),
      xids.toSorted()
    )
    for (const xid of xids) t.is((await next.client.commit(xid)).globalStatus, 9)
  })
}

for (const linearizableReads of [true, false])
  test(`a deletion that arrives after the loss of its manifest is noticed; linearizable reads: ${linearizableReads}`, async (t) => {
    const cluster = new VirtualCluster({ fragments: 1 })
    let restore: (() => void) | undefined
    let isLost = false
    const before = (call: string, key: string): Promise<void> | undefined => {
      if (call === 'setIfAbsent' && key.startsWith('{test:0}:s:')) {
        restore = cluster.backUp()
        // Earlier records have left by then, so the next one waits for a batch of its own.
        return leader.machine.sleep(30)
      }
      if (call !== 'delete' || !key.startsWith('{test:0}:e:') || isLost) return
      // The leader ends at once, so its follower has only what was sent before the trim.
      leader.kill()
      restore!()
      isLost = true
    }
    const properties = { embedded: false, linearizableReads }
    // The first deletion leaves the last records alone.
    const snapshots = { records: 50 }
    const leader = await cluster.node(1, {
      storage: withProfile(controlled(cluster.data, { before }), properties),
      snapshots
    })
    await cluster.node(2, { storage: withProfile(openMemory(cluster.data), properties), snapshots })
    const { client } = await cluster.gatewayTo([1, 2])
    await cluster.advance(2_500)
    while (!isLost) {
      await client.begin()
      await cluster.advance(100)
    }
    await cluster.advance(5_000)
    t.is((await client.ask(BEGIN)).resultCode, 0)
  })

test('a deletion is noticed also if the lost manifest was of the previous leader, and arrived after the claim', async (t) => {
  const cluster = new VirtualCluster({ fragments: 1, replicas: 3 })
  const [manifests, deletions] = [gate(), gate()]
  const before = (call: string, key: string) => {
    if (call === 'setIfAbsent' && key.startsWith('{test:0}:s:')) return manifests.pass()
    return call === 'delete' && key.startsWith('{test:0}:e:') ? deletions.pass() : undefined
  }
  const storage = withProfile(controlled(cluster.data, { before }), { embedded: false })
  const options = { storage, snapshots: { records: 50 } }
  const nodes = [await cluster.node(1, options), await cluster.node(2, options), await cluster.node(3, options)]
  const leader = () => nodes.find((node) => node.leads() === 1)
  const { client } = await cluster.gatewayTo([1, 2, 3])
  await cluster.advance(2_500)
  manifests.close()
  deletions.close()
  while (manifests.waiting === 0) {
    await client.begin()
    await cluster.advance(20)
  }
  leader()!.kill()
  await cluster.until(() => leader() !== undefined, 'the failover')
  const restore = cluster.backUp()
  manifests.open()
  await cluster.until(() => deletions.waiting > 0, 'the trim')
  await cluster.advance(20)
  leader()!.kill()
  restore()
  deletions.open()
  await cluster.advance(5_000)
  t.is((await client.ask(BEGIN)).resultCode, 0)
})

/** Goes back to the older copy. Then a late write brings back the newest record of fragment 0. */
function restoreBeforeLateWrite({ data: { values } }: VirtualCluster, restore: () => void) {
  const newest = [...values].findLast(([key]) => key.startsWith('{test:0}:e:'))!
  restore()
  values.set(...newest)
}

test('a leader notices a loss although a late attempt has written its last record again', async (t) => {
  const cluster = new VirtualCluster({ fragments: 1 })
  let failures = 0
  const before = (call: string) => {
    if (call === 'setIfAbsent' && failures-- > 0) throw new StorageError('no answer')
  }
  const { node, client } = await cluster.single({
    storage: withProfile(controlled(cluster.data, { before }), { embedded: false })
  })
  const restore = cluster.backUp()
  await client.begin()
  failures = 1
  await client.begin()
  restoreBeforeLateWrite(cluster, restore)
  t.is((await client.ask(BEGIN)).resultCode, 0)
  t.regex(node.health.fragments[0]!.trouble!, LOST)
})

/** A single process with a store on the network. Each function in `faults` is called in place of a write, which then fails. */
async function singleWithFaults(records: number) {
  const cluster = new VirtualCluster({ fragments: 1 })
  const faults: (() => void)[] = []
  const before = (call: string) => {
    if (call !== 'setIfAbsent' || faults.length === 0) return
    faults.shift()!()
    throw new StorageError('no answer')
  }
  const storage = withProfile(controlled(cluster.data, { before }), { embedded: false })
  const single = await cluster.single({ storage, snapshots: { records } })
  return { cluster, faults, restore: cluster.backUp(), ...single }
}

test('a leader notices a loss although the only record after its snapshot is written again', async (t) => {
  const { cluster, faults, restore, node, client } = await singleWithFaults(5)
  while (!cluster.data.values.has('{test:0}:hint')) {
    await client.begin()
    await cluster.advance(200)
  }
  faults.push(() => {})
  await client.begin()
  restoreBeforeLateWrite(cluster, restore)
  t.is((await client.ask(BEGIN)).resultCode, 0)
  t.regex(node.health.fragments[0]!.trouble!, LOST)
})

test('a leader notices a loss and a late write that both happen during its next append', async (t) => {
  const { cluster, faults, restore, node, client } = await singleWithFaults(1_000)
  await client.begin()
  faults.push(() => {})
  await client.begin()
  faults.push(() => restoreBeforeLateWrite(cluster, restore))
  t.is((await client.ask(BEGIN)).resultCode, 0)
  t.regex(node.health.fragments[0]!.trouble!, LOST)
})

test('a leader notices a loss although a late attempt has written the manifest of its snapshot again', async (t) => {
  const cluster = new VirtualCluster({ fragments: 1 })
  const { values } = cluster.data
  let failures = 1
  const before = (call: string, key: string) => {
    if (call === 'setIfAbsent' && key.includes(':s:') && failures-- > 0) throw new StorageError('no answer')
  }
  const storage = withProfile(controlled(cluster.data, { before }), { embedded: false })
  const { node, client } = await cluster.single({ storage, snapshots: { records: 5 } })
  const restore = cluster.backUp()
  const health = () => node.health.fragments[0]!
  while (health().snapshotIndex === 0) {
    await client.begin()
    await cluster.advance(200)
  }
  t.is(health().index, health().snapshotIndex + 1)
  const manifest = [...values].find(([key]) => key.startsWith('{test:0}:s:'))!
  restore()
  values.set(...manifest)
  t.is((await client.ask(BEGIN)).resultCode, 0)
  t.regex(health().trouble!, LOST)
})

test('the cluster is not changed behind a gap in its log', async (t) => {
  const cluster = new VirtualCluster()
  await cluster.node(1)
  await cluster.node(2)
  const records = () => [...cluster.data.values.keys()].filter((key) => key.startsWith('{test:meta}:e:'))
  const log = new ClusterLog({
    lane: openMemory(cluster.data).lane('meta'),
    storage: storeWith({ linearizableReads: true }),
    cluster: 'test',
    node: 'n1',
    writer: 1n,
    now: () => 0,
    sleep: async () => {},
    onTrouble: (error) => void (error && troubles.push(error.message)),
    abandoned: () => troubles.length > 0
  })
  const troubles: string[] = []
  await log.readOn()
  cluster.data.values.delete(records().at(-2)!)
  const found = records()
  await t.throwsAsync(log.change(({ total }) => [{ type: FragmentAdded.code, fragment: total }]))
  t.regex(troubles[0]!, LOST)
  t.deepEqual(records(), found)
})

test('a change of the cluster that expires while the log is checked is not written', async (t) => {
  const cluster = new VirtualCluster()
  await cluster.node(1)
  await cluster.node(2)
  let isDecided = false
  let isExpired = false
  const log = new ClusterLog({
    storage: storeWith(),
    lane: controlled(cluster.data, { before: () => void (isExpired = isDecided) }).lane('meta'),
    cluster: 'test',
    node: 'n1',
    writer: 1n,
    now: () => 0,
    sleep: async () => {},
    onTrouble: () => {},
    abandoned: () => false
  })
  const found = new Map(cluster.data.values)
  const decide = ({ total }: { total: number }) => {
    isDecided = true
    return [{ type: FragmentAdded.code, fragment: total }]
  }
  await t.throwsAsync(log.change(decide, () => isExpired))
  t.deepEqual(cluster.data.values, found)
})

test('a follower does not take the lead behind a record that a late attempt has written again', async (t) => {
  const cluster = new VirtualCluster({ fragments: 1 })
  const options = { storage: withProfile(openMemory(cluster.data), { embedded: false }), snapshots: { records: 1_000 } }
  const nodes = [await cluster.node(1, options), await cluster.node(2, options)]
  const { client } = await cluster.gatewayTo([1, 2])
  await cluster.advance(2_000)
  const restore = cluster.backUp()
  await client.begin()
  await client.begin()
  await cluster.advance(200)
  const [follower, leader] = nodes.sort((a, b) => a.leads() - b.leads())
  leader!.kill()
  restoreBeforeLateWrite(cluster, restore)
  const found = [...cluster.data.values.keys()].filter((key) => key.startsWith('{test:0}:e:'))
  t.is((await client.ask(BEGIN)).resultCode, 0)
  t.regex(follower!.health.fragments[0]!.trouble!, LOST)
  t.deepEqual(
    [...cluster.data.values.keys()].filter((key) => key.startsWith('{test:0}:e:')),
    found
  )
})

async function threeNodes() {
  const cluster = new VirtualCluster({ replicas: 3 })
  const nodes = [await cluster.node(1), await cluster.node(2), await cluster.node(3)]
  const gateway = await cluster.gatewayTo([1, 2, 3])
  await cluster.until(() => nodes.every((node) => node.leads() === 1), 'even leads')
  const restore = cluster.backUp()
  await gateway.committed()
  await cluster.advance(200)
  return { cluster, nodes, restore, ...gateway }
}

test('idle nodes notice an older copy, and serve again only when the loss is accepted and all have been restarted', async (t) => {
  const { cluster, nodes, restore, committed, links, machine } = await threeNodes()
  restore()
  await cluster.until(() => nodes.every(({ health }) => LOST.test(health.trouble ?? '')), 'the loss', 3_000)
  await cluster.advance(500)
  await accept(cluster)
  for (const [i, old] of nodes.entries()) {
    t.is(await committed(), 0)
    old.kill()
    const { health } = await cluster.node(i + 1).then((node) => cluster.advance(3_000).then(() => node))
    if (i < 2) t.true(health.fragments.every(({ trouble }) => LOST.test(trouble ?? '')))
  }
  await cluster.settle(endHold(operationsOf(links, machine)))
  t.is(await committed(), 12)
})

slowTest('a node that has started after the loss leads nothing, also while its links are broken', async (t) => {
  const { cluster, nodes, restore, committed } = await threeNodes()
  nodes[0]!.kill()
  restore()
  const fresh = await cluster.node(1)
  await cluster.advance(2_000)
  for (const host of ['10.0.0.2', '10.0.0.3']) cluster.network.cut('10.0.0.1', host)
  for (const end of [...cluster.network.streams]) if (end.machine === fresh.machine) cluster.network.reset(end)
  await cluster.advance(2_000)
  t.is(fresh.leads(), 0)
  t.is(await committed(), 0)
})

test('a node that has started after the loss does not lead a log of the same length with another last record', async (t) => {
  const cluster = new VirtualCluster({ fragments: 1 })
  const options = { snapshots: { records: 1_000 } }
  const nodes = [await cluster.node(1, options), await cluster.node(2, options)]
  const { client } = await cluster.gatewayTo([1, 2])
  await cluster.advance(2_000)
  await client.begin()
  await cluster.advance(200)
  const { index, term } = nodes[0]!.health.fragments[0]!
  const follower = nodes.findIndex((node) => node.leads() === 0)
  nodes[follower]!.kill()
  // The store loses the begin, and the late claim of a rival takes its place.
  const claim = { kind: RecordKind.Lead, index, term: term + 1, writer: 7n, node: 'rival', payload: Buffer.alloc(0) }
  cluster.data.values.set(new Keys('test', 0).entry(index), encodeRecord(claim))
  const fresh = await cluster.node(follower + 1, options)
  await cluster.advance(5_000)
  t.is(fresh.leads(), 0)
  t.regex(fresh.health.fragments[0]!.trouble!, LOST)
})

test('a gateway sends nothing to a node that has started a new cluster in the emptied store', async (t) => {
  const { cluster, nodes, links, client } = await threeNodes()
  const xid = await client.begin()
  cluster.data.values.clear()
  for (const node of nodes) node.kill()
  const fresh = await cluster.node(1)
  await cluster.advance(2_000)
  t.is(fresh.leads(), 3)
  t.is((await client.commit(xid)).resultCode, 0)
  t.regex(links.troubles().at(-1)!, /its store has the id .* restart this gateway/)
})

slowTest('a node with a wrong store gets no requests, also from a gateway that finds it first', async (t) => {
  const { cluster, nodes, client } = await threeNodes()
  const xids = [await client.begin(), await client.begin(), await client.begin()]
  nodes[0]!.kill()
  await cluster.node(1, { storage: openMemory(new MemoryData()) })
  for (const host of ['10.0.0.2', '10.0.0.3']) cluster.network.refuse('10.0.2.2', host)
  const later = await cluster.gatewayTo([1, 2, 3])
  await cluster.until(() => later.links.view.members.length === 1, 'the wrong cluster')
  for (const host of ['10.0.0.2', '10.0.0.3']) cluster.network.allow('10.0.2.2', host)
  await cluster.advance(2_000)
  for (const xid of xids) t.is((await later.client.commit(xid)).globalStatus, 9)
})

test('a gateway that starts waits for all its nodes, and serves no store while two are equally likely', async (t) => {
  const cluster = new VirtualCluster()
  await cluster.node(1)
  const xid = await (await cluster.gatewayTo([1])).client.begin()
  const wrong = await cluster.node(2, { storage: openMemory(new MemoryData()) })
  cluster.network.slow('10.0.0.1', '10.0.2.2', 200)
  const { links, client } = await cluster.gatewayTo([1, 2])
  t.is((await client.commit(xid)).resultCode, 0)
  t.regex(links.troubles().join(), /the nodes have different stores/)
  wrong.kill()
  await cluster.until(() => links.troubles().length === 0, 'the choice')
  t.is((await client.commit(xid)).globalStatus, 9)
})

slowTest('with storeId, nodes and gateways refuse an empty store and another one', async (t) => {
  const cluster = new VirtualCluster()
  const empty = await t.throwsAsync(cluster.node(9, { storeId: '0000-0000-0000-0001' }))
  t.regex(empty.message, /should have the id 0000-0000-0000-0001 for the cluster test, but it is empty/)
  t.false([...cluster.data.values.keys()].some((key) => key.includes(':e:')))
  const { storeId } = (await cluster.node(1)).health
  t.regex(storeId, /^[0-9a-f]{4}(-[0-9a-f]{4}){3}$/)
  await t.throwsAsync(cluster.node(8, { storeId: '0000-0000-0000-0001' }), {
    message: new RegExp(`it has the id ${storeId}`)
  })
  await cluster.node(2, { storeId })
  t.is(await (await cluster.gatewayTo([1], { storeId })).committed(), 12)
  t.is(await (await cluster.gatewayTo([1], { storeId: '0000-0000-0000-0001' })).committed(), 0)
})

test('after a loss, every open or missing transaction is named with its confirmed outcome', async (t) => {
  const cluster = new VirtualCluster({ fragments: 1 })
  const { client } = await cluster.single({ storage: withProfile(openMemory(cluster.data), { embedded: false }) })
  const end = (xid: string, { code }: { code: number }) => client.ask({ type: code, xid, extraData: '' })
  await end(await client.begin(), GlobalCommit)
  const [committed, open] = [await client.begin(), await client.begin()]
  const restore = cluster.backUp()
  await end(committed, GlobalCommit)
  const missing = await client.begin()
  await end(missing, GlobalRollback)
  restore()
  // This commit is in the leader's memory, and is never confirmed.
  end(open, GlobalCommit).catch(() => {})
  await cluster.advance(1_000)
  t.deepEqual((await accept(cluster))!.transactions, [
    { xid: committed, outcome: 'commit', isKept: true, needs: 'nothing' },
    { xid: open, outcome: 'unknown', isKept: true, needs: 'outcome' },
    { xid: missing, outcome: 'rollback', isKept: true, needs: 'nothing' }
  ])
})
