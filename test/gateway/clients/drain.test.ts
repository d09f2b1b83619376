// How a gateway stops: which clients are still served, for how long, and when each connection is closed.
import test from 'ava'
import type { CallOutcome, LinkRequest } from '../../../tc-core/link/contract.ts'
import { eventually } from '../../support/eventually.ts'
import { begin, begun, start } from '../fake-upstream.ts'

test('stop without other gateways: begins are refused, requests in flight are answered, then connections are closed', async (t) => {
  const { upstream, gateway, client, clock } = await start(t)
  const c = await client()
  const held: LinkRequest[] = []
  upstream.on = (request) => void held.push(request)
  c.send({ type: 7, xid: 'x', extraData: '' }, { id: 5 })
  await eventually(() => held.length === 1)
  const stopped = gateway.stop(5000)
  t.regex((await c.request(begin, { id: 6 })).msg, /shutting down/)
  held[0]!.answer(begun('x'))
  t.is((await c.answer(5)).message!.resultCode, 1)
  await clock.run(stopped)
  await c.closed
})

test('stop with other gateways: clients are still served, and their last answers arrive together with the end of the connection', async (t) => {
  const { upstream, gateway, client, clock } = await start(t, {}, 300)
  const [quiet, busy] = [await client(), await client()]
  const held: LinkRequest[] = []
  upstream.on = (request) => void held.push(request)
  busy.send(begin, { id: 5 })
  await eventually(() => held.length === 1)
  const stopped = gateway.stop(5000)
  await clock.until(() => quiet.isClosed)
  busy.send(begin, { id: 6 })
  await eventually(() => held.length === 2, 'a begin that still comes is taken')
  await clock.advance(350)
  held[1]!.answer(begun('y'))
  // A client that gets its answer might send another request, so it gets the answer when no request waits any more.
  held[0]!.answer(begun('x'))
  await clock.run(stopped)
  for (const id of [5, 6]) t.is((await busy.answer(id)).message!.resultCode, 1)
  await busy.closed
  t.is(upstream.requests.length, 2)
})

test('stop with other gateways: one slow request or RM does not delay the others, and is still answered', async (t) => {
  const { upstream, gateway, client, clock } = await start(t, {}, 50)
  const [tm, rm] = [await client(), await client()]
  await rm.registerRM('stock')
  const commits: LinkRequest[] = []
  upstream.on = (request) => {
    if (request.bytes.readUInt16BE(request.start) === 7) commits.push(request)
    else request.answer(begun(request.proposed))
  }
  tm.send({ type: 7, xid: 'x', extraData: '' }, { id: 5 })
  await eventually(() => commits.length === 1)
  const outcomes: CallOutcome[] = []
  const call = { id: 1, kind: 'commit', xid: 'x', branchId: 5n, branchType: 1, resourceId: 'stock' } as const
  const rest = { clientId: 'raw-app:127.0.0.1:1', applicationData: '', anyApplication: true, timeout: 100 }
  gateway.call({ ...call, ...rest }, (outcome) => void outcomes.push(outcome))
  const { id } = await rm.next(({ message }) => message?.type === 3)
  const stopped = gateway.stop(5000)
  const waits: number[] = []
  for (const until = clock.steady() + 1500; clock.steady() < until; await clock.advance(20)) {
    const since = clock.steady()
    const both = [tm, rm].map((c) => c.request(begin, { id: 100 + waits.length }))
    for (const { resultCode } of await clock.run(Promise.all(both))) t.is(resultCode, 1)
    waits.push(clock.steady() - since)
  }
  t.true(Math.max(...waits) < 700, `${Math.max(...waits)} ms`)
  t.true(waits.filter((ms) => ms < 40).length > waits.length / 2)
  rm.send({ type: 4, resultCode: 1, xid: 'x', branchId: 5n, branchStatus: 5 }, { id, messageType: 1 })
  await eventually(() => outcomes.length === 1)
  t.deepEqual(outcomes, [5])
  commits[0]!.answer(begun('x'))
  await clock.run(stopped)
  t.is((await tm.answer(5)).message!.resultCode, 1)
  await Promise.all([tm.closed, rm.closed])
})
