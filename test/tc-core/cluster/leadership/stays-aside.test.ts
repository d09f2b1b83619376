// A node that cannot be linked to gets no lead at any moment, also if the others have seen its previous process die.
import test from 'ava'
import { every } from '../../../../tc-core/base/runtime.ts'
import { both } from '../../../sim/stage.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { VirtualCluster } from '../virtual-cluster.ts'

/** Two nodes of which the second one has died, and a gateway that knows both. */
async function setUp(replaceAfter: number) {
  const cluster = new VirtualCluster({ fragments: 2, replicas: 2, settings: { replaceAfter } })
  const [first, second] = [await cluster.node(1), await cluster.node(2)]
  const { committed } = await cluster.gatewayTo([1, 2])
  await cluster.advance(2_500)
  second.kill()
  // Longer than the clocks differ, and than a counter moves after the last reason for it.
  await cluster.advance(6_000)
  /** The most leads that a node has at any time. */
  const mostLeads = async (node: typeof first, ms: number) => {
    let most = node.leads()
    for (let passed = 0; passed < ms; passed += 250) {
      await cluster.advance(250)
      most = Math.max(most, node.leads())
    }
    return most
  }
  return { cluster, first, committed, mostLeads }
}

test('a member that returns with a wrong key takes no lead while repair is off', async (t) => {
  const { cluster, mostLeads } = await setUp(0)
  t.is(await mostLeads(await cluster.node(2, { key: 'mistyped' }), 3_000), 0)
})

for (const firewall of ['cut', 'refuse'] as const) {
  slowTest(`a node behind a firewall stays aside after it was replaced: ${firewall}`, async (t) => {
    const { cluster, first, mostLeads } = await setUp(8)
    for (const route of both('10.0.0.1', '10.0.0.2')) cluster.network[firewall](...route)
    t.is(await mostLeads(await cluster.node(2), 20_000), 0)
    t.is(first.health.members.find(({ name }) => name === 'n2')?.role, 'replaced')
  })
}

test('a node takes over from one that dies before the two have linked', async (t) => {
  const { cluster, first, committed } = await setUp(0)
  cluster.network.refuse('10.0.0.1', '10.0.0.2')
  const second = await cluster.node(2)
  await cluster.advance(1_500)
  first.kill()
  await cluster.until(() => second.leads() === 2, 'the takeover', 5_000)
  t.is(await committed(), 12)
})

test('a node does not step aside for one that has restarted, has no rank yet, and cannot be linked to', async (t) => {
  const { cluster, first, committed } = await setUp(60)
  let beats = 0
  every(cluster.machine('10.0.0.2'), 100, () => cluster.data.values.set('{test:live}:n2', Buffer.from(`7:${++beats}`)))
  await cluster.advance(3_000)
  t.deepEqual([first.health.trouble, await committed()], [null, 12])
})
