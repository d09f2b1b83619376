// When the answers of a connection are sent: together, as long as more are expected.
import test from 'ava'
import { ClientSession, type SessionOwner } from '../../../gateway/clients/client-session.ts'
import type { ByteStream } from '../../../tc-core/base/runtime.ts'
import { Codec } from '../../../tc-core/wire/messages/codes.ts'
import { frameOf } from '../../client/raw.ts'

const HEADER = { version: 1, codec: Codec.Seata, compressor: 0, id: 1 } as const
const BODY = Buffer.alloc(10)
const request = frameOf({ type: 1, timeout: 60_000, transactionName: 'tx' }, { id: 1 })

/**
 * A session whose requests `frame` answers. `turn` ends a turn of the event loop.
 *
 * @param isSlow the stream refers to what is written until `taken` is called, as an encrypted one does for a moment
 */
function start(frame: (session: ClientSession) => void, isSlow = false) {
  const writes: Uint8Array[] = []
  const deferred: (() => void)[] = []
  let onData: (chunk: Buffer) => void = () => {}
  let closes = () => {}
  const stream = {
    writableLength: 0,
    write(bytes: Uint8Array) {
      writes.push(bytes)
      if (isSlow) stream.writableLength += bytes.length
    },
    pause() {},
    resume() {},
    on(event: string, then: (chunk?: Buffer) => void) {
      if (event === 'data') onData = then
      if (event === 'close') closes = then
    }
  }
  const owner: SessionOwner = {
    now: () => 0,
    defer: (then) => void deferred.push(then),
    handOver: () => false,
    frame,
    headerWithoutBody() {},
    failed() {},
    warn() {},
    timer() {},
    closed() {},
    heldChanged() {},
    maxInFlight: 100,
    waiting: 0,
    readAhead: { bytes: 0, requests: 0 },
    traffic: { bytesIn: 0, bytesOut: 0, framesIn: 0 }
  }
  const session = new ClientSession(stream as unknown as ByteStream, owner)
  const turn = () => {
    for (const then of deferred.splice(0)) then()
  }
  const taken = () => {
    stream.writableLength = 0
  }
  return {
    session,
    owner,
    closes,
    writes,
    turn,
    taken,
    asks: (count: number) => onData(Buffer.concat(Array(count).fill(request)))
  }
}

const answer = (session: ClientSession) => {
  session.answered()
  session.answer(HEADER, BODY)
}

test('the last answer that a connection waits for is sent at once, with all others', (t) => {
  const { session, writes, turn, asks } = start((session) => session.addRequests(1))
  asks(3)
  answer(session)
  answer(session)
  t.deepEqual(writes, [])
  answer(session)
  t.is(writes.length, 1)
  turn()
  t.is(writes.length, 1)
})

test('while more answers are expected, those of one turn are sent in one write', (t) => {
  const { session, writes, turn, asks } = start((session) => session.addRequests(1))
  asks(3)
  answer(session)
  answer(session)
  turn()
  t.is(writes.length, 1)
})

test('answers during the reading of requests are sent in one write', (t) => {
  const { writes, turn, asks } = start((session) => {
    session.addRequests(1)
    answer(session)
  })
  asks(3)
  t.deepEqual(writes, [])
  turn()
  t.is(writes.length, 1)
})

test('of compressed requests that are large when decompressed, one is read per turn', (t) => {
  let frames = 0
  const { turn, asks } = start((session) => {
    frames++
    session.addWork(300_000)
  })
  asks(3)
  for (const taken of [1, 2, 3, 3]) {
    t.is(frames, taken)
    turn()
  }
  asks(1)
  t.is(frames, 4)
})

test('bytes that the stream still refers to stay as they are, and their memory is used again afterwards', (t) => {
  const { session, writes, taken } = start(() => {}, true)
  const send = (id: number) => {
    session.addRequests(1)
    session.answered()
    session.answer({ ...HEADER, id }, BODY)
    return Buffer.from(writes.at(-1)!)
  }
  const copies = [1, 2, 3, 4].map(send)
  t.deepEqual(
    writes.map((bytes) => Buffer.from(bytes)),
    copies
  )
  taken()
  for (let id = 5; id < 10; id++) {
    send(id)
    taken()
  }
  t.is(new Set(writes.slice(4).map(({ buffer }) => buffer)).size, 2)
})

test('the requests of a client that is gone no longer count as waiting', (t) => {
  const { owner, asks, closes } = start((session) => session.addRequests(1))
  asks(3)
  t.is(owner.waiting, 3)
  closes()
  t.is(owner.waiting, 0)
})

test('limit: unread requests count as waiting once they have stood for a second, and only 2 MiB are taken in', (t) => {
  const { session, owner, turn, asks, closes } = start(() => owner.traffic.framesIn++)
  asks(5_000)
  t.deepEqual([session.waiting, session.paused], [0, true])
  owner.now = () => 1_000
  turn()
  t.true(Math.abs(session.waiting - (5_000 - owner.traffic.framesIn)) < 10)
  t.deepEqual([owner.readAhead.requests, session.paused], [session.waiting, false])
  asks(Math.ceil(2 ** 21 / request.length))
  t.true(session.paused)
  closes()
  while (!session.closed) turn()
  t.is(owner.traffic.framesIn, 5_000 + Math.ceil(2 ** 21 / request.length), 'all is read before the session ends')
  t.deepEqual(owner.readAhead, { bytes: 0, requests: 0 })
})

test('a connection is not reset while it is shut down', (t) => {
  const ways: string[] = []
  for (const writableEnded of [false, true]) {
    const { session } = start(() => {})
    const [destroy, resetAndDestroy] = [() => ways.push('close'), () => ways.push('reset')]
    Object.assign(session.stream, { writableEnded, destroy, resetAndDestroy })
    session.destroy(true)
  }
  t.deepEqual(ways, ['reset', 'close'])
})
