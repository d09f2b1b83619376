// A cluster with several stores: where logs lie, what a dead store stops and what it does not, and stores that must be refused.

import test from 'ava'
import { StoreCalls } from '../../../../tc-core/backup/store-calls.ts'
import { bootstrap } from '../../../../tc-core/cluster/metadata/bootstrap.ts'
import { ClusterLog } from '../../../../tc-core/cluster/metadata/cluster-log.ts'
import { findStores } from '../../../../tc-core/cluster/stores/identity.ts'
import { OUTAGE_WAIT_MS } from '../../../../tc-core/link/failover-times.ts'
import { fragmentOf } from '../../../../tc-core/wire/xid.ts'
import { storeWith } from '../../../support/profile.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { StoredCluster } from './stored-cluster.ts'

const refused = (message: RegExp) => ({ code: 'SEATA_STORE_REFUSED', message })

slowTest('the logs of a new cluster are spread over its stores, in whichever order a node lists them', async (t) => {
  const cluster = new StoredCluster({ fragments: 6 })
  const { nodes, committed } = await cluster.running(['ABC', 'ACB', 'ACB'])
  t.is(await committed(), 12)
  nodes[0]!.kill()
  t.is(await committed(), 12)
  const logs = [...'ABC'].map((letter) => cluster.fragmentsIn(letter).join())
  t.deepEqual(logs, ['0,3', '1,4', '2,5'])
  t.deepEqual(
    nodes[1]!.health.stores.map(({ url, trouble, fragments }) => [url, trouble, fragments.join()]),
    [...'ABC'].map((letter, i) => [`test://${letter}`, null, logs[i]])
  )
})

for (const [store, letter] of [...'AB'].entries()) {
  slowTest(
    `while store ${store} is down, other fragments keep their leaders, all processes stay ready, and after a while its rows fail at once`,
    async (t) => {
      const cluster = new StoredCluster()
      const { nodes, links, client, committed } = await cluster.running(['ABCD', 'ABCD', 'ABCD'])
      const terms = () => nodes[0]!.health.fragments.flatMap(({ fragment, term }) => (fragment === store ? [] : term))
      const before = terms()
      cluster.down.add(letter)
      await cluster.advance(4_500)
      t.deepEqual(
        nodes[0]!.health.stores.map(({ trouble }) => trouble),
        [0, 1, 2, 3].map((other) => (other === store ? 'connection refused' : null))
      )
      t.deepEqual(
        nodes.flatMap(({ troubles }) => troubles),
        []
      )
      t.deepEqual(links.troubles(), [`fragment ${store}: it has no leader`])
      t.true(links.isDegraded)
      await cluster.advance(OUTAGE_WAIT_MS)
      const since = cluster.time.now
      const failures = new Set<string>()
      for (let i = 0; i < 24; i++) {
        const xid = await client.begin()
        t.not(fragmentOf(xid), store)
        const rows = { xid, branchType: 0, resourceId: 'db', lockKey: `t${i}:1`, applicationData: '' }
        const [query, branch] = [await client.ask({ type: 21, ...rows }), await client.ask({ type: 11, ...rows })]
        t.is(query.resultCode, branch.resultCode)
        if (branch.resultCode !== 1) failures.add(/fragment .*down/.exec(branch.msg)?.[0] ?? branch.msg)
        t.is((await client.commit(xid)).resultCode, 1)
      }
      t.true(cluster.time.now - since < 1_000)
      t.deepEqual([...failures], [`fragment ${store} guards them, and its store is down`])
      await cluster.advance(5_000)
      t.deepEqual(terms(), before)
      cluster.down.clear()
      await cluster.until(() => links.troubles().length === 0, 'the return of the store')
      t.is(await committed(), 12)
    }
  )
}

slowTest('branches wait for a short outage of the store that guards their rows', async (t) => {
  const cluster = new StoredCluster()
  const { client } = await cluster.running(['AB', 'AB'])
  let xid = await client.begin()
  for (; fragmentOf(xid) % 2 !== 0; await cluster.advance(100)) xid = await client.begin()
  // The first branch asks the silent home, and the second comes when its store is known to be down.
  for (const delay of [0, 4_500]) {
    cluster.down.add('B')
    cluster.time.after(9_000, () => cluster.down.clear())
    await cluster.advance(delay)
    const lockKey = Array.from({ length: 16 }, (_, table) => `t${table}:${delay}`).join(';')
    const branch = await client.ask({ type: 11, xid, branchType: 0, resourceId: 'db', lockKey, applicationData: '' })
    t.deepEqual([branch.resultCode, cluster.down.size], [1, 0], branch.msg)
  }
})

slowTest(
  'while the first store is down, a frozen leader of another store is replaced, and a stopping one transfers its lead',
  async (t) => {
    const cluster = new StoredCluster({ fragments: 6 })
    const { nodes, links } = await cluster.running(['AB', 'AB', 'AB'])
    const leaders = () => links.leaders.flatMap(({ fragment, leader }) => (fragment % 2 === 1 ? leader : []))
    t.is(new Set(leaders()).size, 3)
    cluster.down.add('A')
    await cluster.advance(4_000)
    await cluster.settle(nodes[0]!.stop(1_000))
    t.false(leaders().some((leader) => leader === null || leader === 'n1'))
    nodes[1]!.machine.pause()
    await cluster.until(() => leaders().every((leader) => leader === 'n3'), 'the failover', 2_000)
  }
)

slowTest('a node that cannot reach one store leads only fragments of the others', async (t) => {
  const cluster = new StoredCluster({ fragments: 6 })
  const { links, committed } = await cluster.running(['AB', 'AB', 'AB'])
  const led = () => links.leaders.filter(({ leader }) => leader === 'n1').map(({ fragment }) => fragment % 2)
  t.deepEqual(led().sort(), [0, 1])
  cluster.down.add('1B')
  await cluster.advance(6_000)
  t.deepEqual([led(), links.troubles()], [[0], []])
  t.is(await committed(), 12)
})

test('a node starts while a further store is down, and is not ready if all are', async (t) => {
  const cluster = new StoredCluster()
  const { nodes, links } = await cluster.running(['AB'])
  nodes[0]!.kill()
  cluster.down.add('B')
  const node = await cluster.start(1, 'AB')
  await cluster.advance(1_000)
  t.deepEqual(node.troubles, [])
  t.deepEqual(
    links.leaders.map(({ leader }) => leader),
    ['n1', null, 'n1', null]
  )
  cluster.down.add('A')
  await cluster.advance(4_000)
  t.regex(node.troubles[0]!, /connection refused/)
  t.false(links.isDegraded)
  cluster.down.clear()
  await cluster.until(() => links.troubles().length === 0, 'the return of the stores')
})

test('an emptied store is neither read as an empty log nor added as a new one, and works again with its data', async (t) => {
  const cluster = new StoredCluster()
  const { nodes, links, committed } = await cluster.running(['AB'])
  t.is(await committed(), 12)
  nodes[0]!.kill()
  const copy = new Map(cluster.values('B'))
  cluster.values('B').clear()
  const node = await cluster.start(1, 'AB')
  await cluster.advance(5_000)
  t.regex(node.health.stores[1]!.trouble!, /no store in the option stores has its id/)
  t.deepEqual(node.status.unusedStores, [{ url: 'test://B', reason: 'a store of the cluster is missing' }])
  t.is(cluster.values('B').size, 0)
  for (const [key, value] of copy) cluster.values('B').set(key, value)
  await cluster.until(() => links.troubles().length === 0, 'the return of the data')
  t.is(await committed(), 12)
})

test('a store that is emptied under a running node takes no first record, even before the node has noticed', async (t) => {
  const cluster = new StoredCluster()
  const { nodes } = await cluster.running(['AB'])
  const lane = nodes[0]!.stores.access(1).storage.lane('9')
  cluster.values('B').clear()
  await t.throwsAsync(lane.setIfAbsent('{test:9}:e:1', Buffer.from('lead')), { message: /it was emptied/ })
  await cluster.advance(4_000)
  await t.throwsAsync(lane.get('{test:9}:e:1'), { message: /emptied/ })
  t.regex(nodes[0]!.health.stores[1]!.trouble!, /emptied/)
  t.is(nodes[0]!.health.stores[0]!.trouble, null)
})

test('a node that lacks a store of the cluster is not ready, and writes nothing to the one that it was given instead', async (t) => {
  const cluster = new StoredCluster()
  const { committed } = await cluster.running(['AB', 'AB'])
  const node = await cluster.start(3, 'AX')
  await cluster.advance(3_000)
  t.regex(node.troubles.join(), /^store 1: no store in the option stores has its id/)
  t.is(cluster.values('X').size, 0)
  t.is(await committed(), 12)
})

test('a start is refused if the first store is swapped with another, or is empty while the others are not', async (t) => {
  const cluster = new StoredCluster()
  const { nodes } = await cluster.running(['AB'])
  nodes[0]!.kill()
  await t.throwsAsync(cluster.start(2, 'BA'), refused(/it is a further store of a cluster/))
  await t.throwsAsync(cluster.start(3, 'B'), refused(/it is a further store of a cluster/))
  await t.throwsAsync(cluster.start(4, 'XB'), refused(/test:..B .* belongs to the cluster .* the first store is empty/))
  await t.throwsAsync(cluster.start(5, 'XA'), refused(/test:..A .* it is the first store of a cluster/))
  t.false([...cluster.values('X').keys()].some((key) => key.startsWith('{test:meta}')))
  await t.throwsAsync(cluster.start(6, 'YY'), refused(/it is the first store of a cluster/))
  await t.throwsAsync(cluster.start(7, 'YZZ'), refused(/it is in the option stores twice/))
  const single = bootstrap(cluster.storage('A'), 'test', 'local', { fragments: 1, lockParts: 1 })
  await t.throwsAsync(single, refused(/its cluster has several stores/))
})

test("another cluster's store is not added", async (t) => {
  const cluster = new StoredCluster()
  const { nodes } = await cluster.running(['AB'])
  nodes[0]!.kill()
  ;(await cluster.start(2, 'X')).kill()
  const node = await cluster.start(2, 'XAB')
  await cluster.advance(1_000)
  t.is(node.stores.count, 1)
  t.regex(
    node.status.unusedStores.map(({ reason }) => reason).join(),
    /first store of a cluster.*belongs to the cluster/
  )
})

test('a tool finds the stores of a cluster by their ids, and waits for one that is away', async (t) => {
  const cluster = new StoredCluster()
  await cluster.running(['ABC'])
  const first = cluster.storage('A')
  const idle = { now: () => 0, sleep: async () => {}, onTrouble: () => {}, abandoned: () => false }
  const log = new ClusterLog({
    storage: storeWith(),
    lane: first.lane('meta'),
    cluster: 'test',
    node: 'tool',
    writer: 1n,
    ...idle
  })
  await log.readOn()
  const find = (letters: string) =>
    findStores(
      log,
      first,
      [...letters].map((letter) => cluster.storage(letter)),
      new StoreCalls('test', { steady: () => 0, sleep: async () => cluster.down.clear() }).identityOf
    )
  cluster.down.add('B')
  t.deepEqual(
    (await find('CB')).map(({ url }) => url),
    ['test://A', 'test://B', 'test://C']
  )
  await t.throwsAsync(find('CX'), refused(/test:..B must not be used: no store/))
})
