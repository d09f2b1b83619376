// What nodes are told about clients and RMs over the links, what RMs answer, and which nodes are refused.

import test from 'ava'
import { idAfter } from '../../../gateway/nodes/node-link.ts'
import * as f from '../../../tc-core/link/link-frames.ts'
import { BranchStatus } from '../../../tc-core/wire/messages/codes.ts'
import { transactionId } from '../../../tc-core/wire/xid.ts'
import { identity } from '../../client/raw.ts'
import type { TestContext } from '../../support/context.ts'
import { eventually } from '../../support/eventually.ts'
import { FakeCluster, type FakeNode, startGateway } from './fake-node.ts'

async function one(t: TestContext) {
  const cluster = new FakeCluster(t)
  const n1 = await cluster.node('n1')
  n1.leading = [0, 1].map((fragment) => ({ fragment, mark: 1 }))
  const gateway = await startGateway(t, [n1])
  await eventually(() => gateway.links.troubles().length === 0)
  return { cluster, n1, ...gateway }
}

const served = (node: FakeNode) =>
  node
    .all(f.RmServes.code)
    .flatMap(({ resourceIds }) => resourceIds.split(','))
    .sort()

test('every node is told the resources of the RMs, also new nodes and after a link was down', async (t) => {
  const { cluster, n1, client } = await one(t)
  const rm = await client()
  await rm.registerRM('db1,db2')
  await rm.registerRM('db3')
  await eventually(() => served(n1).length === 3)
  t.deepEqual(served(n1), ['db1', 'db2', 'db3'])
  await rm.request({ type: 105, ...identity('2.6.0'), resourceIds: 'db2' }, { id: 9 })
  await eventually(() => n1.all(f.RmDrops.code).length === 1)
  t.is(n1.all(f.RmDrops.code)[0]!.resourceIds, 'db2')
  const n2 = await cluster.node('n2')
  cluster.viewed()
  await eventually(() => served(n2).length > 0)
  t.deepEqual(served(n2), ['db1', 'db3'])
  const before = n1.came
  n1.drop()
  await eventually(() => n1.came > before && served(n1).length > 0)
  t.deepEqual(served(n1), served(n2))
  const { clientId } = n1.all(f.RmServes.code)[0]!
  rm.destroy()
  await eventually(() => [n1, n2].every((node) => node.all(f.RmGone.code).length === 1))
  t.is(n2.all(f.RmGone.code)[0]!.clientId, clientId)
  const again = n1.came
  n1.drop()
  await eventually(() => n1.came > again)
  await eventually(() => n1.links.length === 1)
  t.deepEqual(served(n1), [], 'who left is forgotten')
})

test('limit: a frame; resources that do not fit into one are sent in several', async (t) => {
  const { n1, client } = await one(t)
  const rm = await client()
  const ids = Array.from({ length: 3000 }, (_, i) => `${i}-`.padEnd(400, 'x'))
  for (let i = 0; i < 3; i++) await rm.registerRM(ids.slice(i * 1000, i * 1000 + 1000).join(','))
  await eventually(() => served(n1).length === 3000)
  const before = n1.came
  n1.drop()
  await eventually(() => n1.came > before && served(n1).length === 3000)
  t.is(n1.came, before + 1, 'the link stays up')
})

test('a client is announced once per link, under a number, and so is its end', async (t) => {
  const { n1, client } = await one(t)
  n1.on = n1.confirm
  const tm = await client()
  const begin = { type: 1, timeout: 1000, transactionName: 'x' }
  await tm.registerTM('2.0.0')
  for (let i = 0; i < 5; i++) {
    await tm.request(begin, { id: 10 + i })
    await tm.registerTM('2.0.0')
  }
  t.is(n1.all(f.ClientKnown.code).length, 1)
  const [known] = n1.all(f.ClientKnown.code)
  t.like(known, { applicationId: 'raw-app', transactionServiceGroup: 'default_tx_group' })
  t.true(n1.requests.every(({ client: number }) => number === known!.client))
  await tm.request({ type: 101, ...identity('2.0.0', 'renamed') }, { id: 50 })
  await tm.request(begin, { id: 51 })
  t.deepEqual(
    n1.all(f.ClientGone.code).map(({ client: number }) => number),
    [known!.client]
  )
  t.is(n1.all(f.ClientKnown.code)[1]!.clientId.split(':')[0], 'renamed')
  n1.drop()
  await eventually(() => n1.came === 2)
  await tm.request(begin, { id: 52 })
  t.is(n1.all(f.ClientKnown.code).length, 1, 'the new link knows nothing yet')
  tm.destroy()
  await eventually(() => n1.all(f.ClientGone.code).length === 1)
})

test('the numbers of clients and requests never outgrow their 32 bits, and skip those in use', (t) => {
  const used = new Set([1, 2, 2 ** 31 - 1])
  t.deepEqual([idAfter(7, used), idAfter(2 ** 31 - 2, used)], [8, 3])
})

const call = { type: f.Call.code, kind: 0, xid: 'x', branchId: 5n, branchType: 1, resourceId: 'db1' } as const
const rest = { applicationData: '', anyApplication: false, timeout: 5000, trace: '' }

test('a call goes to the RM and its outcome back to the node; without an RM the node is told at once', async (t) => {
  const { n1, client } = await one(t)
  const rm = await client()
  await rm.registerRM('db1')
  await eventually(() => served(n1).length === 1)
  const { clientId } = n1.all(f.RmServes.code)[0]!
  n1.send({ ...call, ...rest, id: 7, clientId })
  const asked = await rm.next(({ message }) => message?.type === 3)
  t.like(asked.message, { xid: 'x', branchId: 5n, resourceId: 'db1' })
  const result = { type: 4, resultCode: 1, xid: 'x', branchId: 5n, branchStatus: BranchStatus.PhaseTwo_Committed }
  rm.send(result, { id: asked.id, messageType: 1 })
  await eventually(() => n1.all(f.Called.code).length === 1)
  t.like(n1.all(f.Called.code)[0], { id: 7, outcome: BranchStatus.PhaseTwo_Committed })
  n1.send({ ...call, ...rest, id: 8, clientId: 'other:1.1.1.1:1', resourceId: 'unknown' })
  await eventually(() => n1.all(f.Called.code).length === 2)
  t.like(n1.all(f.Called.code)[1], { id: 8, outcome: -1 })
  n1.send({ ...call, ...rest, id: 9, clientId })
  const { id } = await rm.next(({ message, id }) => message?.type === 3 && id !== asked.id)
  const branchStatus = BranchStatus.PhaseTwo_CommitFailed_Retryable
  rm.send({ ...result, resultCode: 0, msg: 'disk full', branchStatus }, { id, messageType: 1 })
  await eventually(() => n1.all(f.Called.code).length === 3)
  t.like(n1.all(f.Called.code)[2], { id: 9, outcome: branchStatus, text: 'disk full' })
})

test('an outcome that arrives after its link was down goes to the node that has called the branch since, under the id of that call', async (t) => {
  const { n1, client } = await one(t)
  const rm = await client()
  await rm.registerRM('db1')
  await eventually(() => served(n1).length === 1)
  const { clientId } = n1.all(f.RmServes.code)[0]!
  const asked: number[] = []
  const ask = async (id: number, branchId: bigint) => {
    n1.send({ ...call, ...rest, id, clientId, branchId })
    asked.push((await rm.next(({ message, id }) => message?.type === 3 && !asked.includes(id))).id)
  }
  await ask(1, 5n)
  n1.drop()
  await eventually(() => n1.came === 2 && served(n1).length === 1)
  // The node may have been restarted and count from 1 again.
  await ask(1, 6n)
  await ask(2, 5n)
  const answer = (id: number, branchId: bigint, branchStatus: number) =>
    rm.send({ type: 4, resultCode: 1, xid: 'x', branchId, branchStatus }, { id, messageType: 1 })
  answer(asked[0]!, 5n, BranchStatus.PhaseTwo_Committed)
  answer(asked[1]!, 6n, BranchStatus.PhaseTwo_CommitFailed_Retryable)
  await eventually(() => n1.all(f.Called.code).length === 2)
  t.deepEqual(
    n1.all(f.Called.code).map(({ id, outcome }) => [id, outcome]),
    [
      [2, BranchStatus.PhaseTwo_Committed],
      [1, BranchStatus.PhaseTwo_CommitFailed_Retryable]
    ]
  )
})

test('an outcome that arrives while its link is down is reported to the next leader', async (t) => {
  const { n1, client, gateway, links } = await one(t)
  const rm = await client()
  await rm.registerRM('db1')
  await eventually(() => served(n1).length === 1)
  const { clientId } = n1.all(f.RmServes.code)[0]!
  const xid = `127.0.0.1:1:${transactionId(1, Date.now(), 7)}`
  n1.send({ ...call, ...rest, id: 1, clientId, xid })
  const asked = await rm.next(({ message }) => message?.type === 3)
  n1.close()
  await eventually(() => links.state.every(({ up }) => !up))
  const answer = { type: 4, resultCode: 1, xid, branchId: 5n, branchStatus: BranchStatus.PhaseTwo_Committed }
  rm.send(answer, { id: asked.id, messageType: 1 })
  await eventually(() => gateway.parked === 1)
  await n1.listen()
  await eventually(() => n1.requests.length === 1)
  t.like(n1.requests[0]!.message, { type: 13, xid, branchId: 5n, branchStatus: BranchStatus.PhaseTwo_Committed })
  n1.answer(n1.requests[0]!, { type: 14, resultCode: 1 })
})

test('an outcome that arrives after the leader changed is reported to the new leader', async (t) => {
  const { cluster, n1, client, links } = await one(t)
  const n2 = await cluster.node('n2')
  cluster.viewed()
  const rm = await client()
  await rm.registerRM('db1')
  await eventually(() => served(n1).length === 1 && served(n2).length === 1)
  const { clientId } = n1.all(f.RmServes.code)[0]!
  const xid = `127.0.0.1:1:${transactionId(1, Date.now(), 7)}`
  n1.send({ ...call, ...rest, id: 1, clientId, xid })
  const asked = await rm.next(({ message }) => message?.type === 3)
  n1.lead({ 0: 1 })
  n2.lead({ 1: 2 })
  await eventually(() => links.leaders[1]!.leader === 'n2')
  const answer = { type: 4, resultCode: 1, xid, branchId: 5n, branchStatus: BranchStatus.PhaseTwo_Committed }
  rm.send(answer, { id: asked.id, messageType: 1 })
  await eventually(() => n2.requests.length === 1)
  t.like(n2.requests[0]!.message, { type: 13, xid, branchId: 5n, branchStatus: BranchStatus.PhaseTwo_Committed })
  n2.answer(n2.requests[0]!, { type: 14, resultCode: 1 })
  // A leader that transfers the lead may still wait for it.
  await eventually(() => n1.all(f.Called.code).length === 1)
})

test('an answer to the call of another process is reported to the leader, and the result is sent to nobody', async (t) => {
  const { n1, client, gateway } = await one(t)
  const rm = await client()
  await rm.registerRM('db1')
  const xid = `127.0.0.1:1:${transactionId(1, Date.now(), 7)}`
  const answer = (branchId: bigint, branchStatus: number) =>
    rm.send({ type: 6, resultCode: 1, xid, branchId, branchStatus }, { id: 77, messageType: 1 })
  answer(5n, BranchStatus.PhaseTwo_Rollbacked)
  // Answers of a saga, which is no branch, and answers that end no branch are not reported either.
  answer(-1n, BranchStatus.PhaseTwo_Rollbacked)
  answer(5n, BranchStatus.PhaseOne_Done)
  await eventually(() => n1.requests.length === 1)
  const [report] = n1.requests
  t.like(report!.message, { type: 13, xid, branchId: 5n, branchStatus: BranchStatus.PhaseTwo_Rollbacked })
  t.is(report!.fragment, 1)
  n1.answer(report!, { type: 14, resultCode: 1 })
  // Limit: answers of one connection that are on their way; more are dropped.
  for (let i = 0; i < 150; i++) answer(BigInt(100 + i), BranchStatus.PhaseTwo_Rollbacked)
  n1.on = (request) => n1.answer(request, { type: 14, resultCode: 1 })
  t.is((await rm.request({ type: 15, xid }, { id: 78 })).resultCode, 1)
  t.true(n1.requests.length <= 1 + 100 + 1, `${n1.requests.length}`)
  t.is(rm.received.filter(({ id }) => id === 77).length, 0)
  await gateway.stop(0)
})

test('ids of resources with commas reach the nodes in one piece, also after a link was down', async (t) => {
  const { n1, client } = await one(t)
  const [one_, two] = ['jdbc:mysql://a:1,b:1/one', 'jdbc:mysql://a:1,b:1/two']
  const rm = await client()
  for (const id of [one_, two, 'x']) await rm.registerRM(id!)
  const told = () =>
    n1
      .all(f.RmServes.code)
      .map(({ resourceIds }) => `,${resourceIds},`)
      .join()
  for (let came = n1.came; came < 3; came++) {
    await eventually(() => n1.came === came && [one_, two, 'x'].every((id) => told().includes(`,${id},`)))
    n1.drop()
    await eventually(() => n1.came > came)
  }
  t.pass()
})

const strangers: [string, FakeNode['hello'], RegExp][] = [
  ['a node of another cluster', { cluster: 'other' }, /it belongs to cluster other/],
  ['a node that speaks another protocol', { protocol: 9 }, /the cluster uses protocol 9, .*: install a newer one here/]
]
for (const [who, hello, reason] of strangers) {
  test(`${who} is refused, logged once, and accepted when it belongs to the cluster`, async (t) => {
    const cluster = new FakeCluster(t)
    const n1 = await cluster.node('n1')
    n1.hello = hello
    const { links, logger } = await startGateway(t, [n1])
    await eventually(() => n1.came >= 3)
    const said = () => logger.lines.filter(({ level }) => level === 'error')
    t.is(said().length, 1)
    t.regex(said()[0]!.text, /cannot link to the process/)
    t.regex(said()[0]!.reason!, reason)
    t.regex(links.troubles().join(), reason)
    n1.hello = {}
    await eventually(() => links.view.fragments === 2)
    t.is(said().length, 1)
  })
}

test('an unreadable message of a node closes the link, and the gateway goes on', async (t) => {
  const { n1, links, logger } = await one(t)
  n1.send({ type: f.View.code, json: '{"version":' })
  await eventually(() => n1.came === 2)
  await eventually(() => links.troubles().length === 0)
  t.true(logger.lines.some(({ text }) => text === 'the link to a node is down'))
})

test('a configured address is given up when its node is known under another one, and dialled again when no link is up', async (t) => {
  const cluster = new FakeCluster(t)
  const [given, real] = [await cluster.node('n1'), await cluster.node('n1')]
  cluster.members = [real]
  const { links } = await startGateway(t, [given])
  const at = ({ address }: FakeNode) => links.state.find((state) => state.address === address)
  await eventually(() => at(given) === undefined && at(real)?.up === true)
  await eventually(() => given.links.length === 0)
  real.close()
  await eventually(() => at(given)?.up === true)
  t.is(given.came, 2)
})
