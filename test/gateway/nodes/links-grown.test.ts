// A cluster that adds a fragment while a gateway has not heard of it yet.
import test from 'ava'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { transactionId } from '../../../tc-core/wire/xid.ts'
import { eventually } from '../../support/eventually.ts'
import { FakeCluster, startGateway } from './fake-node.ts'

const xidIn = (fragment: number) => `127.0.0.1:8091:${transactionId(fragment, Date.now(), 1)}`

async function start(t: Parameters<typeof startGateway>[0]) {
  const cluster = new FakeCluster(t)
  cluster.fragments = 1
  const node = await cluster.node('n1')
  node.lead({ 0: 1 })
  const { links, client } = await startGateway(t, [node])
  await eventually(() => links.leaders[0]?.leader === 'n1')
  const c = await client()
  await c.registerTM()
  return { cluster, node, links, c }
}

test('a transaction of a fragment that the gateway did not know is not said to be finished', async (t) => {
  const { cluster, node, c } = await start(t)
  c.send({ type: 7, xid: xidIn(1), extraData: '' }, { id: 5 })
  await eventually(() => node.requests.length === 1, 'another fragment being asked')
  cluster.fragments = 2
  cluster.viewed()
  node.lead({ 0: 1, 1: 1 })
  node.on = node.confirm
  node.answer(node.requests[0]!, { type: 8, resultCode: 1, globalStatus: GlobalStatus.Finished })
  t.is((await c.answer(5)).message!.globalStatus, GlobalStatus.Committed)
  t.deepEqual(
    node.requests.map(({ fragment }) => fragment),
    [0, 1]
  )
})

test('a transaction of a fragment that does not exist is finished', async (t) => {
  const { node, c } = await start(t)
  node.on = (request) => node.answer(request, { type: 8, resultCode: 1, globalStatus: GlobalStatus.Finished })
  t.is((await c.request({ type: 7, xid: xidIn(1), extraData: '' }, { id: 5 })).globalStatus, GlobalStatus.Finished)
  t.is(node.requests.length, 1)
})
