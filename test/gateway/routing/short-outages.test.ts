// Begins and branches wait for the end of a short outage, because Seata's clients never repeat them.
import test, { type ExecutionContext } from 'ava'
import { type AnswerCode, errorMessage } from '../../../tc-core/base/errors.ts'
import { OWN_DIALECT } from '../../../tc-core/base/fields.ts'
import { OUTAGE_WAIT_MS, PARK_MS } from '../../../tc-core/link/failover-times.ts'
import { failedResult } from '../../../tc-core/wire/failed-result.ts'
import { failureIn } from '../../../tc-core/wire/failure.ts'
import { MessageType } from '../../../tc-core/wire/messages/codes.ts'
import { GlobalCommit } from '../../../tc-core/wire/messages/index.ts'
import { eventually } from '../../support/eventually.ts'
import { begin, bodyOf, start } from '../fake-upstream.ts'

async function outage(t: ExecutionContext, options?: Parameters<typeof start>[1]) {
  const { upstream, gateway, client, clock } = await start(t, options)
  const c = await client()
  const serve = (serving: boolean) => {
    upstream.serving = serving
    gateway.servingChanged(0)
  }
  const send = (id: number, message: Parameters<typeof c.send>[0] = begin) => {
    const before = upstream.requests.length
    c.send(message, { id })
    return eventually(() => upstream.requests.length > before)
  }
  const pass = (ms: number) => {
    clock.skip(ms - 50)
    return clock.advance(50)
  }
  const answer = async (id: number) => (await c.answer(id)).message!
  serve(true)
  serve(false)
  return { upstream, gateway, clock, c, serve, send, pass, answer }
}

for (const outageWait of [2_000, OUTAGE_WAIT_MS])
  test(`each request gets ${outageWait} ms of its own, unless the outage has lasted that long already`, async (t) => {
    const { upstream, gateway, serve, send, pass, answer } = await outage(t, { outageWait })
    await send(1)
    t.is(PARK_MS - upstream.requests[0]!.waited, Math.min(PARK_MS, outageWait), 'the time at a leader')
    await pass(outageWait - 100)
    await send(2)
    t.is(gateway.parked, 2)
    await pass(200)
    await send(3)
    await pass(50)
    t.is(gateway.parked, 1)
    await pass(outageWait - 400)
    serve(true)
    for (const id of [1, 2, 3]) t.is((await answer(id)).resultCode, id === 2 ? 1 : 0)
  })

test('a begin that the store has not confirmed is sent again as the same one, until its time is up', async (t) => {
  const { upstream, serve, send, pass, answer } = await outage(t)
  upstream.on = () => {}
  serve(true)
  await send(1)
  const request = upstream.requests[0]!
  const { idempotencyKey, proposed } = request
  for (let attempt = 1; attempt <= 3; attempt++) {
    t.like(request, { idempotencyKey, proposed, isRetry: attempt > 1 })
    await pass(PARK_MS - request.waited)
    request.answer(bodyOf({ ...failedResult(begin.type, 0, 'SEATA_STORE_UNAVAILABLE', ['why']) }))
    serve(true)
  }
  t.is(upstream.requests.length, 3)
  t.regex((await answer(1)).msg, /the store does not answer: why/)
})

test('a body is copied only when it is parked, and later input has not changed it', async (t) => {
  const { upstream, serve, send } = await outage(t)
  upstream.on = () => {}
  serve(true)
  await send(1)
  await send(2, { type: GlobalCommit.code, xid: '10.1.1.1:8091:1' })
  const request = upstream.requests[0]!
  t.true(request.start > 0)
  request.refuse('lost')
  t.deepEqual(request.bytes, bodyOf(begin))
})

test('a failure names the absent home of its rows, but a row key cannot pose as one', (t) => {
  const xid = '[::1]:8091:1'
  const read = (code: AnswerCode, ...details: unknown[]) =>
    failureIn(bodyOf({ ...failedResult(begin.type, 0, code, [xid, ...details]) }), OWN_DIALECT, 0)
  for (const code of ['SEATA_LOCK_STORE_DOWN', 'SEATA_LOCK_HOME_SILENT'] as const) {
    t.like(read(code, 12), { code, lockHome: 12 })
    t.is(read('SEATA_LOCK_CONFLICT', 1, errorMessage(code, xid, 12), xid, 2)!.lockHome, undefined)
  }
})

test('a commit takes the place of the oldest begin, but not that of another commit', async (t) => {
  const { gateway, send, answer } = await outage(t, { maxParked: 2 })
  for (const id of [1, 2]) await send(id)
  for (const [id, refused] of [
    [3, 1],
    [4, 2],
    [5, 5]
  ] as const) {
    await send(id, { type: GlobalCommit.code, xid: '10.1.1.1:8091:1' })
    t.regex((await answer(refused)).msg, /too many requests/)
    t.is(gateway.parked, 2)
  }
})

test('a client whose requests all wait gets a pong, so that it keeps its connection', async (t) => {
  const { c, clock, send } = await outage(t)
  await send(1)
  await clock.advance(9_000)
  t.like(await c.answer(-1), { messageType: MessageType.Pong })
})

test('a gateway that stops answers the begins that still wait', async (t) => {
  const { gateway, clock, send, answer } = await outage(t)
  await send(1)
  await clock.run(gateway.stop(100))
  t.regex((await answer(1)).msg, /no leader/)
})
