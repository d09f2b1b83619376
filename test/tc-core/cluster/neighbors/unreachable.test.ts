// A node that nobody can link to, or that keeps crashing, does not stop a healthy cluster.
import test from 'ava'
import { both } from '../../../sim/stage.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { VirtualCluster } from '../virtual-cluster.ts'

const REPLACE_AFTER = 8
/** The clocks of simulated machines differ by up to this. In a tie, they tell which process has started later. */
const CLOCK_SKEW_MS = 4_000

async function setUp(size: number, given = [1], replicas = 2) {
  const cluster = new VirtualCluster({ fragments: 4, replicas, settings: { replaceAfter: REPLACE_AFTER } })
  const nodes = [await cluster.node(1)]
  while (nodes.length < size) nodes.push(await cluster.node(nodes.length + 1))
  const gateway = await cluster.gatewayTo(given)
  await cluster.until(() => nodes.every((node) => node.leads() > 0), 'leads everywhere')
  // Enough for snapshots, which hide who has led.
  for (let n = 0; n < 5; n++) await gateway.committed()
  const first = nodes[0]!
  const roleOf = (name: string) => first.health.members.find((member) => member.name === name)?.role
  /** As on a busy machine: for a moment, the first node looks dead. */
  const stall = async () => {
    first.machine.pause()
    await cluster.advance(1_000)
    first.machine.resume()
    await cluster.advance(1_500)
  }
  return { cluster, nodes, first, roleOf, stall, ...gateway }
}

for (const key of ['mistyped', '']) {
  test(`new nodes with the key '${key}' stay outside, although they accept each other`, async (t) => {
    const { cluster, roleOf, stall, committed } = await setUp(1)
    const added = [await cluster.node(2, { key }), await cluster.node(3, { key })]
    await stall()
    t.is(await committed(), 12)
    t.deepEqual([roleOf('n2'), roleOf('n3')], [undefined, undefined])
    for (const { health } of added) t.regex(health.trouble!, /node n1 has another cluster key/)
  })
}

test('a node that stays outside joins when the cluster has its key', async (t) => {
  const { cluster, first } = await setUp(1)
  const added = await cluster.node(2, { key: 'new' })
  first.kill()
  await cluster.node(1, { key: 'new' })
  await cluster.until(() => added.leads() > 0, 'its share')
  t.is(added.health.trouble, null)
})

const MISTAKES = {
  'a wrong key': { key: 'mistyped' },
  'a wrong address': { advertise: '10.0.0.99:9091' },
  'a firewall': {}
}

for (const [what, mistake] of Object.entries(MISTAKES)) {
  slowTest(
    `a member that returns with ${what} steps aside, is replaced, and returns when it is corrected`,
    async (t) => {
      // The gateway knows its real address.
      const { cluster, nodes, roleOf, stall, committed } = await setUp(2, [1, 2])
      const routes = ['10.0.0.1', '10.0.2.1'].flatMap((host) => both(host, '10.0.0.2'))
      nodes[1]!.kill()
      await cluster.advance(CLOCK_SKEW_MS)
      if (what === 'a firewall') for (const route of routes) cluster.network.cut(...route)
      const bad = await cluster.node(2, mistake)
      await cluster.advance(3_000)
      t.regex(bad.health.trouble!, /this one cannot link to them/)
      await stall()
      t.deepEqual([bad.leads(), await committed()], [0, 12])
      await cluster.until(() => roleOf('n2') === 'replaced', 'the repair')
      await cluster.advance(1_500)
      t.is(roleOf('n2'), 'replaced')
      if (what === 'a firewall') for (const route of routes) cluster.network.heal(...route)
      else bad.kill()
      const good = what === 'a firewall' ? bad : await cluster.node(2)
      await cluster.until(() => good.leads() === 2, 'its share')
      t.is(good.health.trouble, null)
    }
  )
}

slowTest('a node with a wrong key that has started first gives its leads up', async (t) => {
  const { cluster, nodes, committed } = await setUp(2, [1, 2])
  for (const node of nodes) node.kill()
  const bad = await cluster.node(2, { key: 'mistyped' })
  await cluster.until(() => bad.leads() === 4, 'all leads')
  const good = await cluster.node(1)
  await cluster.until(() => good.leads() === 4, 'the takeover', 5_000)
  t.is(await committed(), 12)
})

slowTest(
  'members that return with the same wrong key step aside, although they have a gateway and each other',
  async (t) => {
    const { cluster, nodes, stall, committed } = await setUp(4, [1], 3)
    for (const node of nodes.slice(2)) node.kill()
    await cluster.advance(CLOCK_SKEW_MS)
    const bad = [await cluster.node(3, { key: 'mistyped' }), await cluster.node(4, { key: 'mistyped' })]
    await cluster.gatewayTo([3], { key: 'mistyped' })
    await cluster.advance(3_000)
    await stall()
    t.deepEqual([...bad.map((node) => node.leads()), await committed()], [0, 0, 12])
  }
)

for (const learner of [false, true]) {
  test(`a new node that can be dialled but cannot dial does not push the first one aside; learner: ${learner}`, async (t) => {
    const { cluster, first, committed } = await setUp(1)
    await cluster.advance(CLOCK_SKEW_MS)
    cluster.network.refuse('10.0.0.2', '10.0.0.1')
    const bad = await cluster.node(2, { learner })
    await cluster.advance(4_500)
    t.deepEqual([first.health.trouble, bad.leads(), await committed()], [null, 0, 12])
  })
}

async function crashLoop() {
  const set = await setUp(2)
  const leads: number[] = []
  for (let n = 0; n < 6; n++) {
    const crashing = await set.cluster.node(3)
    await set.cluster.advance(1_500)
    leads.push(crashing.leads())
    crashing.kill()
    await set.cluster.advance(300)
  }
  return { ...set, leads }
}

slowTest('a node that keeps crashing is replaced, and gets its share when it has run for a while', async (t) => {
  const { cluster, first, roleOf, leads } = await crashLoop()
  t.deepEqual(leads, [1, 1, 1, 1, 0, 0])
  t.regex(first.events.at(-1)!.text, /^it crashes again and again/)
  const repaired = await cluster.node(3)
  await cluster.advance(REPLACE_AFTER * 1_000 - 1_000)
  t.is(roleOf('n3'), 'replaced')
  await cluster.until(() => repaired.leads() > 0, 'its share', 4_000)
})

slowTest('its probation ends at once when another member dies', async (t) => {
  const { cluster, nodes, committed } = await crashLoop()
  const last = await cluster.node(3)
  for (const node of nodes) node.kill()
  await cluster.until(() => last.leads() > 0, 'a lead', 4_000)
  await cluster.until(() => last.leads() === 4, 'all leads')
  t.is(await committed(), 12)
})

slowTest('orderly restarts are no crashes', async (t) => {
  const { cluster } = await setUp(2)
  for (let n = 0; n < 6; n++) {
    const node = await cluster.node(3)
    await cluster.advance(1_500)
    t.is(node.leads(), 1)
    await cluster.settle(node.stop(1_000))
  }
})
