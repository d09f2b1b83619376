// A client with very many requests is slowed down, and the others are not.
import { connect } from 'node:net'
import test, { type ExecutionContext } from 'ava'
import { SCARCE_MS } from '../../../gateway/clients/fair-share.ts'
import type { Pending } from '../../../gateway/clients/pending.ts'
import { ORDINARY } from '../../../gateway/clients/wait-policy.ts'
import { Park } from '../../../gateway/routing/park.ts'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import type { CallOutcome, LinkRequest } from '../../../tc-core/link/contract.ts'
import { FrameReader } from '../../../tc-core/wire/frame.ts'
import { frameOf, identity } from '../../client/raw.ts'
import { eventually } from '../../support/eventually.ts'
import { longTest } from '../../support/long-test.ts'
import { slowTest } from '../../support/slow-test.ts'
import { begin, begun, bodyOf, start } from '../fake-upstream.ts'

slowTest('a flood of requests leaves other clients their turn', async (t) => {
  const { upstream, client } = await start(t)
  const [flood, other] = [await client(), await client()]
  const frames = Buffer.concat(Array.from({ length: 20_000 }, (_, i) => frameOf(begin, { id: i + 1 })))
  flood.socket.write(frames)
  await eventually(() => upstream.requests.length > 0)
  let most = 0
  for (let id = 1; id <= 20; id++) {
    const before = upstream.requests.length
    await other.request(begin, { id })
    most = Math.max(most, upstream.requests.length - before)
  }
  // A request and its answer take a few turns of 16 KiB each.
  t.true(most < 2_500, `${most} requests went first`)
  await eventually(() => upstream.requests.length === 20_020)
})

test('input that waits for its turn is still served when its client closes the connection', async (t) => {
  const { upstream, client, gateway } = await start(t)
  const c = await client()
  upstream.on = () => {}
  const rollback = { type: 9, xid: '10.1.1.1:8091:1', extraData: '' }
  c.socket.end(Buffer.concat(Array.from({ length: 1_500 }, (_, i) => frameOf(rollback, { id: i + 1 }))))
  await eventually(() => gateway.clients.sessions.size === 0)
  t.is(upstream.requests.length, 1_500)
})

test('under overload, begins are refused to those who caused it, by connection and by application', async (t) => {
  const { upstream, client, clock } = await start(t, { maxWaiting: 100 })
  const held: LinkRequest[] = []
  const [flood, other, idle] = [await client(), await client(), await client()]
  upstream.on = (request) => void held.push(request)
  for (let id = 1; id <= 99; id++) flood.send(begin, { id })
  other.send(begin, { id: 1 })
  await eventually(() => held.length === 100)
  t.regex((await flood.request(begin, { id: 100 })).msg, /too many requests are waiting/)
  for (const c of [other, idle]) c.send(begin, { id: 2 })
  await eventually(() => held.length === 102)
  // Many connections of one application, none with many requests, and one connection of another application.
  for (const request of held.splice(0)) request.answer(begun(request.proposed))
  clock.pass(SCARCE_MS)
  const many = []
  for (let i = 0; i < 20; i++) many.push(await client())
  const neighbour = await client()
  await neighbour.request(
    { type: 101, version: '2.0.0', applicationId: 'neighbour', transactionServiceGroup: 'g' },
    { id: 1 }
  )
  for (const c of many) for (let id = 10; id < 15; id++) c.send(begin, { id })
  for (let id = 10; id < 14; id++) neighbour.send(begin, { id })
  await eventually(() => held.length === 104)
  clock.pass(SCARCE_MS)
  t.regex((await many[0]!.request(begin, { id: 20 })).msg, /too many requests are waiting/)
  neighbour.send(begin, { id: 20 })
  await eventually(() => held.length === 105)
})

/** Connections of an application that always have 200 begins under way, and send another one for each answer. */
async function flood(t: ExecutionContext, port: number, applicationId: string, connections: number) {
  const count = { sent: 0, begun: 0 }
  for (let n = 0; n < connections; n++) {
    const socket = connect(port, '127.0.0.1')
    t.teardown(() => socket.destroy())
    const send = (id: number) => {
      count.sent++
      socket.write(frameOf(begin, { id }))
    }
    const reader = new FrameReader(
      ({ bytes, bodyStart, id }) => {
        // The first answer is that of the registration.
        if (id === 0) for (let i = 1; i <= 200; i++) send(i)
        else {
          count.begun += bytes[bodyStart + 2]!
          send(id)
        }
      },
      () => {}
    )
    socket.on('data', (chunk: Buffer) => reader.push(chunk))
    socket.write(frameOf({ type: 101, ...identity('2.0.0', applicationId) }, { id: 0 }))
  }
  return count
}

longTest(
  'under overload, an application that sends twenty times as much as another begins hardly more transactions',
  async (t) => {
    const { upstream, port, clock } = await start(t, { maxWaiting: 200 })
    const held: LinkRequest[] = []
    upstream.on = (request) => void held.push(request)
    // What the nodes can do: fifty transactions per turn of the event loop, which takes 5 ms.
    let isOver = false
    t.teardown(() => (isOver = true))
    const serve = () => {
      for (const request of held.splice(0, 50)) request.answer(begun(request.proposed))
      clock.pass(5)
      if (!isOver) setImmediate(serve)
    }
    serve()
    const many = await flood(t, port, 'many', 20)
    const few = await flood(t, port, 'few', 1)
    await eventually(() => few.begun > 100)
    const before = [many.begun, few.begun] as const
    const sent = [many.sent, few.sent] as const
    const begunSince = () => [many.begun - before[0], few.begun - before[1]] as const
    await eventually(() => begunSince()[0] + begunSince()[1] > 4_000)
    const [most, least] = begunSince()
    t.log(`sent ${many.sent - sent[0]} and ${few.sent - sent[1]}, begun ${most} and ${least}`)
    const share = least / (most + least)
    t.true(share > 0.35 && share < 0.65, `${Math.round(100 * share)} %`)
  }
)

test('limit: with twice as many waiting requests, no client may begin', async (t) => {
  const { upstream, client } = await start(t, { maxWaiting: 10 })
  let held = 0
  upstream.on = () => void held++
  const all = []
  for (let i = 0; i < 20; i++) all.push(await client())
  for (const c of all) c.send({ type: 7, xid: 'x' }, { id: 1 })
  await eventually(() => held === 20)
  t.regex((await (await client()).request(begin, { id: 2 })).msg, /too many requests are waiting/)
})

test('limit: bytes of parked requests; large requests leave room for small ones', (t) => {
  const resumed: Pending[] = []
  const resume = (parked: readonly Pending[]) => void resumed.push(...parked)
  const park = new Park({
    max: 1000,
    clock: systemRuntime,
    upstream: { serves: () => true },
    resume,
    outageWait: 1_000,
    evicted: () => {},
    expired: () => {}
  })
  t.teardown(() => park.stop())
  const request: Partial<Pending> = { start: 0, awaited: 0, policy: ORDINARY, keep() {}, move() {} }
  const add = (bytes: number) => park.add({ ...request, end: bytes } as Pending)
  let large = 0
  while (add(8_000_000)) large++
  t.is(large, 7)
  for (let i = 0; i < 900; i++) t.true(add(1000))
  park.servingChanged(0)
  t.is(resumed.length, 907)
  t.true(add(8_000_000))
})

test('a client at its limit of requests can still answer as an RM, and requests beyond twice the limit are refused', async (t) => {
  const { upstream, gateway, client } = await start(t, { maxInFlight: 5 })
  const c = await client()
  await c.registerRM('stock')
  const held: LinkRequest[] = []
  upstream.on = (request) => void held.push(request)
  for (let id = 1; id <= 5; id++) c.send({ type: 7, xid: 'x' }, { id })
  await eventually(() => held.length === 5)
  const outcomes: CallOutcome[] = []
  const call = { id: 1, kind: 'commit', xid: 'x', branchId: 5n, branchType: 1, resourceId: 'stock' } as const
  const rest = { clientId: 'raw-app:127.0.0.1:1', applicationData: '', anyApplication: true, timeout: 10_000 }
  gateway.call({ ...call, ...rest }, (outcome) => void outcomes.push(outcome))
  const { id } = await c.next(({ message }) => message?.type === 3)
  for (let id = 6; id <= 11; id++) c.send({ type: 7, xid: 'x' }, { id })
  c.send({ type: 4, resultCode: 1, xid: 'x', branchId: 5n, branchStatus: 5 }, { id, messageType: 1 })
  await eventually(() => outcomes.length === 1)
  t.deepEqual(outcomes, [5])
  t.regex((await c.answer(11)).message!.msg, /too many requests are waiting \(10\)/)
  t.is(held.length, 10)
  t.deepEqual(gateway.metrics.exceptions.entries, [['FailedStore', 1]])
  for (const request of held) request.answer(begun('x'))
  t.is((await c.answer(10)).message!.resultCode, 1)
})

test('a client is read again when its answers to calls of other processes have been delivered', async (t) => {
  const { upstream, client } = await start(t, { maxInFlight: 2 })
  const c = await client()
  await c.registerRM('stock')
  const held: LinkRequest[] = []
  upstream.on = (request) => void held.push(request)
  for (const branchId of [1n, 2n]) {
    const answer = { type: 4, resultCode: 1, xid: '10.1.1.1:8091:1', branchId, branchStatus: 5 }
    c.send(answer, { id: 77, messageType: 1 })
  }
  await eventually(() => held.length === 2)
  upstream.on = (request) => request.answer(begun(request.proposed))
  for (const request of held) request.answer(bodyOf({ type: 14, resultCode: 1 }))
  t.is((await c.request(begin, { id: 5 })).resultCode, 1)
})

test('a large merged request is dispatched in parts, complete and in order, and other clients get their turn', async (t) => {
  const { upstream, client } = await start(t)
  const [c, other] = [await client('2.0.0'), await client()]
  const seen: number[] = []
  upstream.on = (request) => {
    seen.push(request.end - request.start)
    request.answer(begun(request.proposed))
  }
  const messages = Array.from({ length: 40 }, (_, i) => ({
    type: 21,
    xid: '10.1.1.1:8091:1',
    branchType: 0,
    resourceId: 'r',
    lockKey: 't:'.padEnd(50_000 + i, '1')
  }))
  const merged = c.request({ type: 59, messages, msgIds: messages.map((_, i) => i) }, { id: 99 })
  await eventually(() => seen.length > 0)
  t.true(seen.length < 40)
  await other.request(begin, { id: 1 })
  t.true(seen.length < 40, 'it did not have to wait for all of them')
  t.is(((await merged).messages as unknown[]).length, 40)
  const parts = seen.filter((bytes) => bytes > 50_000)
  t.deepEqual(
    parts,
    parts.map((_, i) => parts[0]! + i)
  )
  t.is(parts.length, 40)
})

test('limit: answers to calls of other processes count only until they are delivered', async (t) => {
  const { upstream, client } = await start(t)
  const c = await client()
  await c.registerRM('stock')
  let delivered = 0
  upstream.on = (request) => {
    delivered++
    request.answer(begun('x'))
  }
  for (let branchId = 1n; branchId <= 150n; branchId++)
    c.send({ type: 4, resultCode: 1, xid: '10.1.1.1:8091:1', branchId, branchStatus: 5 }, { id: 77, messageType: 1 })
  await c.request(begin, { id: 2 })
  t.is(delivered, 151)
})
