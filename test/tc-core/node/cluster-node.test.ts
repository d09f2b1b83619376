// Nodes of a cluster: which one leads what, and that no request is lost while nodes stop, die, join, or lose their store.

import test from 'ava'
import { openMemory } from '../../../tc-core/storage/memory.ts'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import type { TestContext } from '../../support/context.ts'
import { eventually } from '../../support/eventually.ts'
import { slowTest } from '../../support/slow-test.ts'
import { stateHash } from '../../support/state.ts'
import { Load, TestCluster } from '../cluster/cluster.ts'

async function three(t: TestContext) {
  const cluster = new TestCluster(t)
  for (const name of ['n1', 'n2', 'n3']) await cluster.node(name)
  await cluster.settled()
  return cluster
}

async function loaded(t: TestContext, cluster: TestCluster) {
  const gateway = await cluster.gateway()
  const client = await gateway.client()
  await client.registerRM('db')
  return { ...gateway, client, load: new Load(t, client) }
}

/** Everything that was acknowledged as committed is committed, everywhere and forever. */
async function judge(
  t: { is(a: unknown, b: unknown): void },
  load: Load,
  client: { outcome(xid: string): Promise<any> }
) {
  for (const xid of load.committed) t.is((await client.outcome(xid)).globalStatus, GlobalStatus.Committed)
}

slowTest('leaders are spread evenly, each fragment has one, and a node that joins later gets its share', async (t) => {
  const cluster = new TestCluster(t)
  await cluster.node('n1')
  await eventually(() => cluster.leaders.every((leader) => leader === 'n1'))
  for (const name of ['n2', 'n3']) await cluster.node(name)
  await cluster.settled()
  t.deepEqual(cluster.shares.sort(), [2, 3, 3])
  const { load, client } = await loaded(t, cluster)
  await load.through(50)
  await cluster.node('n4')
  await cluster.settled()
  t.deepEqual(cluster.shares, [2, 2, 2, 2])
  const replicas = () => [...cluster.nodes.values()].map((node) => node.health.fragments.length)
  await eventually(() => replicas().every((count) => count === 6), 'six replicas on each node')
  await load.through(50)
  await load.stop()
  t.deepEqual(load.failures, [])
  await judge(t, load, client)
})

slowTest(
  'a node that stops transfers its fragments: every open request is answered, and no client notices',
  async (t) => {
    const cluster = await three(t)
    const { load, client } = await loaded(t, cluster)
    await load.through(100)
    const given = () =>
      cluster.log.lines.filter(({ text }) => text === 'transfers the leadership of the fragment').length
    const [led, before] = [cluster.leaders.filter((leader) => leader === 'n2').length, given()]
    await cluster.stop('n2')
    t.is(given() - before, led)
    await cluster.led()
    await load.through(100)
    await cluster.stop('n1')
    await cluster.led()
    await load.through(100)
    await load.stop()
    t.deepEqual(load.failures, [])
    t.deepEqual(cluster.shares, [8])
    await judge(t, load, client)
  }
)

slowTest(
  'a node dies without notice: others take over, everything acknowledged is there, and requests continue',
  async (t) => {
    const cluster = await three(t)
    const { load, client } = await loaded(t, cluster)
    const open = await Promise.all(Array.from({ length: 40 }, async () => (await client.begin()).xid))
    await load.through(100)
    cluster.kill('n1')
    t.true((await cluster.clock.until(() => !cluster.leaders.includes(undefined))) < 2000)
    await cluster.led()
    await load.through(100)
    await load.stop()
    t.deepEqual(load.failures, [])
    await judge(t, load, client)
    for (const xid of open) t.is((await client.status(xid)).globalStatus, GlobalStatus.Begin)
    await cluster.node('n1')
    await cluster.settled()
    for (const xid of open) t.is((await client.commit(xid)).globalStatus, GlobalStatus.Committed)
  }
)

slowTest('every gateway knows a new leader shortly after it leads', async (t) => {
  const cluster = await three(t)
  const gateways = [await cluster.gateway(), await cluster.gateway()]
  const lost = cluster.leaders.flatMap((leader, fragment) => (leader === 'n1' ? fragment : []))
  cluster.kill('n1')
  const { clock } = cluster
  const ms = await clock.until(() => !cluster.leaders.includes(undefined))
  t.true(ms < 1000, `led after ${ms} ms`)
  const known = () =>
    gateways.every(({ links }) =>
      lost.every((fragment) => links.leaders[fragment]!.leader === cluster.leaders[fragment])
    )
  t.true((await clock.until(known)) < 300)
})

slowTest('a refused connection proves that a node is dead, without waiting for the counter in the store', async (t) => {
  const cluster = await three(t)
  const led = cluster.leaders.map((leader) => leader === 'n1')
  const lane = openMemory(cluster.data).lane('ghost')
  let beats = 0
  const ghost = setInterval(() => void lane.set('{test:live}:n1', Buffer.from(`${++beats}`)), 20)
  t.teardown(() => clearInterval(ghost))
  cluster.kill('n1')
  await cluster.led()
  t.true(led.includes(true))
  t.false(cluster.leaders.includes('n1'))
})

slowTest('all replicas have the same state at the same index after load and changes of leaders', async (t) => {
  const cluster = await three(t)
  const { load, client } = await loaded(t, cluster)
  await load.through(100)
  await cluster.stop('n3')
  await cluster.node('n3')
  await cluster.settled()
  await load.through(200)
  await load.stop()
  await Promise.all(Array.from({ length: 30 }, () => client.begin()))
  t.deepEqual(load.failures, [])
  for (let fragment = 0; fragment < 8; fragment++) {
    const hosts = [...cluster.nodes.values()].map((node) => node.fragment(fragment)!)
    // The leader's state includes changes that are not logged yet, so compare when everything is confirmed.
    const states = () => new Set(hosts.map(({ index, state }) => `${index}: ${stateHash(state)}`))
    await eventually(() => states().size === 1, `fragment ${fragment} being the same everywhere`)
    t.true(hosts[0]!.index > 10)
  }
})

test('a second node of the same name replaces the first one, which reports that and stops participating', async (t) => {
  const cluster = new TestCluster(t)
  const first = await cluster.node('n1')
  await cluster.node('n1')
  await eventually(() => /another node has joined under the name n1/.test(first.health.trouble ?? ''))
  await eventually(() => cluster.nodes.get('n1')!.health.fragments.every(({ role }) => role === 'leader'))
  t.is(first.health.fragments.filter(({ role }) => role === 'leader').length, 0)
})
