// What a participant's answers mean, how callbacks are signed, and when they are sent.
import test, { type ExecutionContext } from 'ava'
import { callbackOf, signedHeaders } from '../../../plugin/participants/callback.ts'
import { type Attempt, MAX_RUNNING, Pacing } from '../../../plugin/participants/pacing.ts'
import { Participant } from '../../../plugin/participants/participant.ts'
import { keptConnections } from '../../../tc-core/base/http-client.ts'
import { TestClock } from '../../support/clock.ts'
import { PATIENCE_MS } from '../../support/eventually.ts'
import { recordingLog } from '../../support/log.ts'
import { startCallbackServer } from './services.ts'

const BRANCH = {
  xid: '10.0.0.1:8091:1',
  branchId: 2n,
  branchType: 1,
  resourceId: 'http:stock',
  applicationData: 'null'
}

async function start(t: ExecutionContext, timeout = PATIENCE_MS) {
  const server = await startCallbackServer(t)
  const { transport, close } = keptConnections()
  t.teardown(close)
  const [clock, logger] = [new TestClock(), recordingLog()]
  const participant = new Participant('stock', { clock, logger, transport })
  participant.endpoint = { url: `${server.url}?key=hidden`, keys: [Buffer.alloc(32)], timeout }
  return { server, participant, clock, logger }
}

test('only 200 and 204 end a branch, only 409 needs an operator, and a redirect is not followed', async (t) => {
  const { server, participant, clock, logger } = await start(t)
  const resultOf = (answer: (typeof server.answers)[number]) => {
    clock.skip(60_000)
    server.answers.push(answer)
    return participant.commit(BRANCH)
  }
  for (const status of [200, 204]) t.is(await resultOf(status), 'done')
  t.is(await resultOf((response) => response.end('x'.repeat(100_000))), 'done')
  t.is(await resultOf(409), 'needsOperator')
  for (const status of [201, 202, 401, 404, 410, 429, 500, 503]) t.is(await resultOf(status), 'again', String(status))
  for (const status of [302, 307])
    t.is(await resultOf((response) => response.writeHead(status, { location: '/moved' }).end()), 'again')
  t.is(await resultOf((response) => response.destroy()), 'again')
  t.deepEqual(
    server.received.map(({ path }) => path),
    Array(15).fill('/callback?key=hidden')
  )
  t.regex(JSON.stringify(logger.lines), /it answered 404/)
  t.notRegex(JSON.stringify(logger.lines), /hidden/)
})

test('silence ends at the timeout', async (t) => {
  const { server, participant, logger } = await start(t, 20)
  server.answers.push(() => {})
  t.is(await participant.rollback(BRANCH), 'again')
  t.is(logger.lines[0]!.fields!.reason, 'no answer within 20 ms')
})

test('data that is not JSON is never signed, and a removed participant is not called', async (t) => {
  const { server, participant } = await start(t)
  t.is(await participant.rollback({ ...BRANCH, applicationData: '1,"type":"commit"' }), 'needsOperator')
  participant.endpoint = undefined
  t.is(await participant.commit(BRANCH), 'again')
  t.deepEqual(server.received, [])
})

test('a change of the participant ends its pauses', async (t) => {
  const { server, participant } = await start(t)
  server.answers.push(401, 401)
  for (const _ of [1, 2, 3]) await participant.commit(BRANCH)
  participant.endpoint = { ...participant.endpoint! }
  t.deepEqual([await participant.commit(BRANCH), server.received.length], ['again', 2])
  participant.endpoint = { ...participant.endpoint, keys: [Buffer.alloc(32, 1)] }
  t.is(await participant.commit(BRANCH), 'done')
})

test('the signature is that of the example of Standard Webhooks, once for each key', (t) => {
  const key = Buffer.from('MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw', 'base64')
  const headers = signedHeaders(
    { id: 'msg_p5jXN8AQM9LWM0D4loKWxJek', body: '{"test": 2432232314}' },
    [key, key],
    1_614_265_330_999
  )
  const signature = 'v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE='
  t.like(headers, { 'webhook-timestamp': '1614265330', 'webhook-signature': `${signature} ${signature}` })
  const callbacks = [
    callbackOf('commit', BRANCH),
    callbackOf('rollback', BRANCH),
    callbackOf('commit', { ...BRANCH, branchId: 3n })
  ]
  t.is(new Set(callbacks.map((callback) => callback!.id)).size, 3)
})

/** Offers the callbacks once a second, as a coordinator does. Returns those that were sent, as `second:id`. */
function offer(seconds: number, ids: readonly string[], attemptOf: (id: string, second: number) => Attempt): string[] {
  const clock = new TestClock()
  const pacing = new Pacing(clock)
  const [sent, waiting] = [[] as string[], new Set(ids)]
  for (let second = 0; second < seconds; second++, clock.skip(1_000)) {
    for (const id of [...waiting].filter((one) => pacing.begin(one))) {
      sent.push(`${second}:${id}`)
      pacing.end(id, attemptOf(id, second))
      if (attemptOf(id, second) === 'ended') waiting.delete(id)
    }
  }
  return sent
}

test('a callback that fails is repeated with growing pauses, up to 30 s', (t) => {
  t.deepEqual(offer(100, ['a'], () => 'failed').map(parseFloat), [0, 1, 2, 4, 8, 16, 32, 62, 92])
})

test('a success after a failure ends the pauses of the failed callbacks, but not of those that are postponed', (t) => {
  const clock = new TestClock()
  const pacing = new Pacing(clock)
  const attempt = (id: string, how: Attempt) => t.true(pacing.begin(id)) && pacing.end(id, how)
  for (const id of ['slow', 'packing']) attempt(id, 'postponed')
  attempt('first', 'failed')
  clock.skip(1_000)
  for (const id of ['a', 'a', 'b', 'b']) attempt(id, 'failed')
  attempt('packing', 'postponed')
  for (const id of ['new', 'slow']) attempt(id, 'ended')
  t.false(pacing.begin('a'))
  attempt('first', 'ended')
  t.deepEqual(
    ['a', 'b', 'packing'].map((id) => pacing.begin(id)),
    [true, true, false]
  )
})

test('a participant that is down gets one callback at a time, and all of them when it is back', (t) => {
  const ids = Array.from({ length: 50 }, (_, i) => `id${i}`)
  const seconds = offer(60, ids, (_id, second) => (second < 30 ? 'down' : 'ended')).map(parseFloat)
  t.deepEqual(
    seconds.filter((second) => second > 0 && second < 30),
    [1, 3, 7, 15, 23]
  )
  t.is(seconds.filter((second) => second >= 30).length, 50)
})

test('callbacks that never get an answer do not keep others from their turn', (t) => {
  const sent = offer(600, ['a', 'b', 'c', 'd', 'e', 'f', 'good'], (id, second) =>
    id === 'good' && second > 200 ? 'ended' : 'down'
  )
  t.true(sent.some((one) => one.endsWith('good') && parseFloat(one) > 200))
})

test('the callbacks under way to one participant are limited', (t) => {
  const pacing = new Pacing(new TestClock())
  for (let i = 0; i < MAX_RUNNING; i++) t.true(pacing.begin(`id${i}`))
  t.false(pacing.begin('more'))
  pacing.end('id0', 'ended')
  t.true(pacing.begin('more'))
})
