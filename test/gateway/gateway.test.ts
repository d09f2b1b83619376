// The gateway with a fake upstream: parking, proposed XIDs, limits, backpressure and idle connections.
import { connect } from 'node:net'
import test from 'ava'
import { failedBody } from '../../gateway/clients/intake.ts'
import { Writer } from '../../tc-core/base/bytes.ts'
import { errorMessage } from '../../tc-core/base/errors.ts'
import type { LinkRequest } from '../../tc-core/link/contract.ts'
import { parseVersion } from '../../tc-core/wire/messages/version.ts'
import { frameOf, identity, RawClient } from '../client/raw.ts'
import { eventually, turns } from '../support/eventually.ts'
import { slowTest } from '../support/slow-test.ts'
import { begin, begun, bodyOf, start } from './fake-upstream.ts'

test('a request is parked while no node serves its fragment, and then sent unchanged', async (t) => {
  const { upstream, gateway, client } = await start(t)
  const c = await client()
  upstream.serving = false
  for (const id of [11, 12, 13]) c.send({ ...begin, transactionName: `name-${id}` }, { id })
  await eventually(() => gateway.parked === 3)
  // The connection reuses the buffer that the requests arrived in.
  for (let i = 0; i < 50; i++) await c.request({ type: 101, ...identity('2.0.0') }, { id: 1000 + i })
  const before = upstream.requests.length
  upstream.serving = true
  gateway.servingChanged(0)
  for (const id of [11, 12, 13]) t.is((await c.answer(id)).message!.resultCode, 1)
  t.is(gateway.parked, 0)
  const names = upstream.requests.slice(before).map((r) => Buffer.from(r.body, 'hex').toString().slice(-7))
  t.deepEqual(names, ['name-11', 'name-12', 'name-13'])
})

test('the time that leaders spend on ending a transaction counts once, however often they are lost, and not as waiting for a leader', async (t) => {
  const { upstream, client, clock } = await start(t)
  const c = await client()
  const sent: { waited: number; refuse: () => void }[] = []
  upstream.on = (request) => {
    request.keep()
    sent.push({ waited: request.waited, refuse: () => request.refuse('lost') })
  }
  c.send({ type: 7, xid: '10.1.1.1:8091:1', extraData: '' }, { id: 1 })
  await eventually(() => sent.length === 1)
  clock.pass(7_000)
  for (let n = 1; n <= 4; n++) {
    sent.at(-1)!.refuse()
    await clock.until(() => sent.length === n + 1)
  }
  // Only the short pauses before the retries count.
  t.true(
    sent.every(({ waited }) => waited <= 100),
    sent.map(({ waited }) => waited).join()
  )
  upstream.on = (request) => request.answer(begun('x'))
  sent.at(-1)!.refuse()
  t.is((await clock.run(c.answer(1))).message!.resultCode, 1)
})

test('a wall clock that jumps by an hour closes no connection and gives up no request', async (t) => {
  const { upstream, gateway, client, clock } = await start(t)
  const c = await client()
  upstream.serving = false
  c.send(begin, { id: 1 })
  await eventually(() => gateway.parked === 1)
  clock.today += 3_600_000
  await clock.advance(700)
  t.is(gateway.parked, 1)
  upstream.serving = true
  gateway.servingChanged(0)
  t.is((await c.answer(1)).message!.resultCode, 1)
  t.false(c.isClosed)
})

test('a parked request gets an error when its time is up, and the connection stays open', async (t) => {
  const { upstream, gateway, client, clock } = await start(t)
  const c = await client()
  upstream.serving = false
  c.send(begin, { id: 5 })
  await eventually(() => gateway.parked === 1)
  const ms = await clock.until(() => gateway.parked === 0)
  const answer = (await c.answer(5)).message!
  t.is(answer.resultCode, 0)
  t.is(answer.transactionExceptionCode, 18)
  t.regex(answer.msg, /no leader serves fragment 0/)
  t.true(ms >= 13_000 && ms <= 13_100, `${ms} ms`)
  t.false(c.isClosed)
})

test('a request that is parked several times is counted once', async (t) => {
  const { upstream, gateway, client, clock } = await start(t)
  const c = await client()
  let sent = 0
  upstream.on = (request) => (++sent < 4 ? request.refuse('unavailable') : request.answer(begun('x')))
  c.send({ type: 7, xid: 'x' }, { id: 5 })
  await eventually(() => sent === 1)
  await clock.until(() => sent === 4)
  t.is((await c.answer(5)).message!.resultCode, 1)
  t.is(gateway.metrics.parked, 1)
})

test('limit: parked requests; one more is refused at once', async (t) => {
  const { upstream, gateway, client } = await start(t, { maxParked: 2 })
  const c = await client()
  upstream.serving = false
  c.send(begin, { id: 5 })
  c.send(begin, { id: 6 })
  await eventually(() => gateway.parked === 2)
  const answer = await c.request(begin, { id: 7 })
  t.regex(answer.msg, /too many requests are waiting \(2\)/)
})

test('limit: waiting requests of all connections; one more begin is refused at once, and running transactions go on', async (t) => {
  const { upstream, client, logger } = await start(t, { maxWaiting: 2 })
  const [c, other] = [await client(), await client()]
  const held: LinkRequest[] = []
  upstream.on = (request) => void held.push(request)
  c.send(begin, { id: 5 })
  other.send(begin, { id: 6 })
  await eventually(() => held.length === 2)
  const refusal = await c.request(begin, { id: 7 })
  t.like(refusal, { type: 2, resultCode: 0, transactionExceptionCode: 18 })
  t.regex(refusal.msg, /too many requests are waiting \(2\)/)
  const merged = await c.request({ type: 59, messages: [begin], msgIds: [9] }, { id: 8 })
  t.regex((merged.messages as { msg: string }[])[0]!.msg, /too many requests are waiting/)
  c.send({ type: 7, xid: '10.1.1.1:8091:1', extraData: '' }, { id: 10 })
  await eventually(() => held.length === 3)
  t.true(logger.lines.some(({ text }) => text === 'overload: new transactions are refused'))
  // Answers make room, and so does a closed connection with all its waiting requests.
  held[1]!.answer(begun('x'))
  c.destroy()
  await eventually(() => {
    other.send(begin, { id: 11 })
    return held.length > 3
  })
})

test('begins that are refused together share one answer, which is renewed after 10 ms', async (t) => {
  const { upstream, client, clock } = await start(t, { maxWaiting: 1 })
  const [old, c] = [await client('0.9.0'), await client()]
  upstream.on = () => {}
  c.send(begin, { id: 1 })
  await eventually(() => upstream.requests.length === 1)
  const refused = (waiting: number) => ({ type: 2, resultCode: 0, msg: errorMessage('SEATA_OVERLOADED', waiting) })
  const commit = async (id: number) => {
    c.send({ type: 7, xid: '10.1.1.1:8091:1', extraData: '' }, { id })
    await eventually(() => upstream.requests.length === id)
  }
  await commit(2)
  t.like(await c.request(begin, { id: 7 }), refused(2))
  await commit(3)
  t.like(await old.request(begin, { id: 4 }), refused(2))
  t.like(await c.request(begin, { id: 5, version: 2 }), refused(2))
  clock.pass(10)
  t.like(await c.request(begin, { id: 6 }), refused(3))
})

test('the answer to a refused begin has the same bytes for every version and dialect', (t) => {
  for (const code of ['SEATA_OVERLOADED', 'SEATA_RATE_LIMITED'] as const) {
    const forms = new Set<string>()
    for (const client of ['', '0.9.0', '1.4.2', '1.5.0', '2.0.0', '2.7.0'])
      for (const version of [0, 1, 2] as const)
        for (const shortMsg of [false, true]) {
          const dialect = { version, shortMsg }
          forms.add(failedBody(new Writer(), 1, parseVersion(client), dialect, code, 1).toString('hex'))
        }
    t.is(forms.size, 1)
  }
})

test('parked requests of a closed connection are not sent', async (t) => {
  const { upstream, gateway, client, clock } = await start(t)
  const c = await client()
  upstream.serving = false
  c.send(begin, { id: 5 })
  await eventually(() => gateway.parked === 1)
  c.destroy()
  await eventually(() => gateway.clients.connections === 0)
  upstream.serving = true
  const before = upstream.requests.length
  await clock.until(() => gateway.parked === 0)
  t.is(upstream.requests.length, before)
})

test('an XID that the fragment already knows is replaced by another one', async (t) => {
  const { upstream, client } = await start(t)
  const c = await client()
  let refusals = 3
  upstream.on = (request) => (refusals-- > 0 ? request.refuse('xid-taken') : request.answer(begun(request.proposed)))
  const answer = await c.request(begin, { id: 5 })
  const proposals = upstream.requests.map((r) => r.proposed)
  t.is(new Set(upstream.requests).size, 1)
  t.is(answer.xid, proposals.at(-1))
  t.regex(answer.xid, /^10\.1\.1\.1:8091:\d+$/)
})

test('a request that is lost with its leader is sent again', async (t) => {
  const { upstream, client, clock } = await start(t)
  const c = await client()
  upstream.on = (request) =>
    request.isRetry ? request.answer(bodyOf({ type: 8, resultCode: 1 })) : request.refuse('lost')
  t.like(await clock.run(c.request(begin, { id: 5 })), { resultCode: 1 })
  t.like(await clock.run(c.request({ type: 7, xid: 'x', extraData: '' }, { id: 6 })), { resultCode: 1 })
})

test('limit: connections; one more is closed, and the existing ones stay open', async (t) => {
  const { port, client, logger, gateway } = await start(t, { maxClients: 2 })
  const a = await client()
  await client()
  const third = connect(port, '127.0.0.1')
  await new Promise((resolve) => third.on('close', resolve))
  t.is((await a.request(begin, { id: 5 })).resultCode, 1)
  t.true(logger.lines.some((line) => line.text.includes('there are 2 connections and that is the limit')))
  a.destroy()
  await eventually(() => gateway.clients.connections === 1)
  t.is((await (await client()).request(begin, { id: 5 })).resultCode, 1)
})

test('limit: requests in flight; the connection is not read until some are answered, and others are read', async (t) => {
  const { upstream, client } = await start(t, { maxInFlight: 10 })
  const c = await client()
  const other = await client()
  const held: LinkRequest[] = []
  upstream.on = (request) => void held.push(request)
  for (let i = 0; i < 30; i++) {
    c.send(begin, { id: 100 + i })
    await turns()
  }
  await eventually(() => held.length >= 10)
  await turns()
  t.true(held.length < 30, `${held.length} were taken`)
  const before = held.length
  other.send(begin, { id: 5 })
  await eventually(() => held.length === before + 1)
  for (let answered = 0; answered < 31; answered++) {
    await eventually(() => held.length > answered)
    held[answered]!.answer(begun('x'))
  }
  for (let i = 0; i < 30; i++) t.is((await c.answer(100 + i)).message!.resultCode, 1)
})

slowTest('a client that sends requests and reads no answers is held back alone', async (t) => {
  const { upstream, client, gateway } = await start(t)
  const greedy = await client()
  const other = await client()
  greedy.socket.pause()
  upstream.on = (request) => request.answer(begun('x'.repeat(2000)))
  const chunk = Buffer.concat(Array.from({ length: 200 }, (_, i) => frameOf(begin, { id: i + 10 })))
  for (let i = 0; i < 2000 && greedy.socket.writableLength < 4 * 1024 * 1024; i++) {
    greedy.socket.write(chunk)
    await new Promise((resolve) => setImmediate(resolve))
  }
  t.true(greedy.socket.writableLength > 1024 * 1024, 'the gateway stopped reading it')
  const taken = upstream.requests.length
  for (let i = 0; i < 20; i++) t.is((await other.request(begin, { id: 1_000_000 + i })).resultCode, 1)
  t.is(upstream.requests.length, taken + 20)
  t.is(gateway.clients.connections, 2)
  greedy.socket.resume()
  await eventually(() => greedy.received.length > 1000)
})

test('a connection without input for 15 s is closed, but not if it sends heartbeats', async (t) => {
  const { client, logger, clock } = await start(t)
  const silent = await client()
  const alive = await client()
  await clock.advance(14_000)
  alive.sendHex('dada0100000010001003010000000005')
  await alive.answer(5)
  t.false(silent.isClosed)
  await clock.advance(2_000)
  await silent.closed
  t.false(alive.isClosed)
  t.true(logger.lines.some((line) => line.text.includes('sent nothing for 15000 ms')))
})

test('after a process was suspended, it first reads what clients sent meanwhile', async (t) => {
  const { client, clock } = await start(t)
  const [silent, alive] = [await client(), await client()]
  await clock.advance(1_000)
  alive.sendHex('dada0100000010001003010000000005')
  // The timer runs before the heartbeat is read.
  clock.skip(16_000)
  clock.pass(0)
  await clock.until(() => silent.isClosed)
  await alive.answer(5)
  t.false(alive.isClosed)
})

test('refusals for overload, and failures of seata-go clients, are counted by exception', async (t) => {
  const { upstream, gateway, port } = await start(t, { maxWaiting: 1 })
  const c = await RawClient.connect(port, { shortMsg: true })
  t.teardown(() => c.destroy())
  // Only seata-go registers its TM one-way.
  c.send({ type: 101, ...identity('1.5.0') }, { id: 1, messageType: 2 })
  upstream.on = (request) =>
    request.answer(Buffer.from(failedBody(new Writer(), 11, 1_005_000, request.dialect, 'SEATA_GLOBAL_NOT_EXIST', 'x')))
  await c.request({ type: 11, xid: 'x', branchType: 0, resourceId: 'r' }, { id: 2 })
  upstream.on = () => {}
  c.send({ type: 7, xid: 'x' }, { id: 3 })
  await eventually(() => upstream.requests.length === 2)
  for (const id of [4, 5]) t.is((await c.request(begin, { id })).resultCode, 0)
  t.deepEqual(gateway.metrics.exceptions.entries, [
    ['GlobalTransactionNotExist', 1],
    ['FailedStore', 2]
  ])
})

test('requests that are refused before their type or client is known are counted as well', async (t) => {
  const { gateway, port } = await start(t)
  const c = await RawClient.connect(port)
  t.teardown(() => c.destroy())
  for (const id of [1, 2]) {
    const stranger = await RawClient.connect(port)
    await t.throwsAsync(stranger.request(begin, { id }), { message: /closed/ })
  }
  c.sendHex(
    frameOf(begin, { id: 3 })
      .toString('hex')
      .replace(/^(.{32})..../, '$1ffff')
  )
  await c.answer(3)
  const [, requests] = gateway.clients.families
  t.deepEqual(
    requests!.samples().filter(({ value }) => value > 0),
    [
      { labels: { type: 'unknown', outcome: 'failed' }, value: 1 },
      { labels: { type: 'GlobalBegin', outcome: 'failed' }, value: 2 }
    ]
  )
  t.deepEqual(gateway.metrics.exceptions.entries, [['Unknown', 3]])
})

test('many connections with invalid frames cause one log line', async (t) => {
  const { port, logger } = await start(t)
  for (let i = 0; i < 20; i++) {
    const c = await RawClient.connect(port)
    c.sendHex('00112233')
    await c.closed
  }
  t.is(logger.lines.filter((line) => line.text.includes('not a valid frame')).length, 1)
})

slowTest('begins that arrive together go to one fragment, and over time every fragment gets its share', async (t) => {
  const { upstream, gateway, client } = await start(t)
  upstream.openFragments = () => [0, 1, 2, 3]
  upstream.exists = (fragment) => fragment < 4
  gateway.fragmentsChanged()
  const c = await client()
  const seen = new Map<number, number>()
  // There are some 24 batches in 60 rounds, so by chance a fragment may wait for its turn for long.
  const isFair = (rounds: number) => [0, 1, 2, 3].every((fragment) => (seen.get(fragment) ?? 0) > rounds * 200 * 0.08)
  for (let round = 0; round < 60 || (round < 600 && !isFair(round)); round++) {
    upstream.requests.length = 0
    const answers = []
    for (let i = 0; i < 200; i++) answers.push(c.request(begin, { id: round * 1000 + i + 1 }))
    await Promise.all(answers)
    const fragments = upstream.requests.map(({ fragment }) => fragment)
    const changes = fragments.filter((fragment, i) => i > 0 && fragment !== fragments[i - 1]).length
    // 200 begins in one burst: at most one change per 64 begins, or per 10 ms.
    t.true(changes <= 20, `${changes} changes`)
    for (const fragment of fragments) seen.set(fragment, (seen.get(fragment) ?? 0) + 1)
  }
  t.true(isFair(60), `${[...seen]}`)
})
