// A gateway gives its requests to the node in its own process without their link, and they survive the loss of that leader like all others.
import test, { type ExecutionContext } from 'ava'
import type { LinkRequest } from '../../../tc-core/link/contract.ts'
import { NodeBeside } from '../../../tc-core/node/node-beside.ts'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { transactionId } from '../../../tc-core/wire/xid.ts'
import { eventually } from '../../support/eventually.ts'
import { controlled } from '../../support/storage.ts'
import { TestCluster } from '../cluster/cluster.ts'

/** One fragment, led by the node beside the gateway. */
async function setUp(t: ExecutionContext) {
  const cluster = new TestCluster(t, { fragments: 1, lockParts: 1, replicas: 2 })
  const store = { isStalled: false }
  const never = new Promise<void>(() => {})
  const storage = controlled(cluster.data, { before: () => (store.isStalled ? never : undefined) })
  const ownNode = new NodeBeside('n1')
  ownNode.node = await cluster.node('n1', { storage })
  await cluster.led()
  await cluster.node('n2')
  await eventually(() => cluster.nodes.get('n2')!.fragment(0)?.role === 'follower', 'a follower')
  const taken: boolean[] = []
  const takes = (request: LinkRequest) => {
    taken.push(ownNode.takes(request))
    return taken.at(-1)!
  }
  const { client, links } = await cluster.gateway({ ownNode: { name: 'n1', takes } })
  await eventually(() => links.state.filter(({ up }) => up).length === 2, 'links to both nodes')
  return { cluster, store, taken, tm: await client() }
}

test('ordinary requests do not use the link, but one for an unknown fragment does', async (t) => {
  const { taken, tm } = await setUp(t)
  t.is((await tm.commit((await tm.begin()).xid)).globalStatus, GlobalStatus.Committed)
  t.is((await tm.commit(`127.0.0.1:8091:${transactionId(9, Date.now(), 1)}`)).globalStatus, GlobalStatus.Finished)
  t.deepEqual(taken, [true, true, false])
})

test('a request that the own node has not answered goes to the next leader', async (t) => {
  const { cluster, store, taken, tm } = await setUp(t)
  const { xid } = await tm.begin()
  store.isStalled = true
  const committed = tm.commit(xid)
  await eventually(() => taken.length === 2, 'the commit reaching the node')
  cluster.kill('n1')
  t.is((await committed).globalStatus, GlobalStatus.Committed)
  t.deepEqual(cluster.leaders, ['n2'])
})
