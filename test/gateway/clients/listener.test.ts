// The Seata port alone: limits for all clients together, which connection is closed above them, and which ones are HTTP.

import { connect, type Socket } from 'node:net'
import test from 'ava'
import type { ClientSession } from '../../../gateway/clients/client-session.ts'
import { Listener } from '../../../gateway/clients/listener.ts'
import { type ByteStream, systemRuntime } from '../../../tc-core/base/runtime.ts'
import { Codec, MessageType } from '../../../tc-core/wire/messages/codes.ts'
import { frameOf } from '../../client/raw.ts'
import type { TestContext } from '../../support/context.ts'
import { eventually } from '../../support/eventually.ts'
import { recordingLog } from '../../support/log.ts'
import { slowTest } from '../../support/slow-test.ts'

const MIB = 1024 * 1024
const request = frameOf({ type: 1, timeout: 60_000, transactionName: 'tx' }, { id: 1 })

interface Options {
  readonly maxHeld?: number
  readonly maxUnread?: number
  readonly frame?: (session: ClientSession) => void
  readonly closed?: (session: ClientSession) => void
  readonly http?: (stream: ByteStream, first: Buffer) => void
}

async function start(t: TestContext, { maxHeld = MIB, maxUnread = MIB, frame, closed, http }: Options) {
  const logger = recordingLog()
  const frames: ClientSession[] = []
  const listener = new Listener({
    maxClients: 100,
    maxInFlight: 100,
    maxHeld,
    maxUnread,
    traffic: { bytesIn: 0, bytesOut: 0, framesIn: 0 },
    logger,
    runtime: systemRuntime,
    http,
    frame: (session) => {
      frames.push(session)
      frame?.(session)
    },
    lost() {},
    closed: (session) => closed?.(session)
  })
  const { port } = await listener.listen('127.0.0.1', 0)
  t.teardown(() => listener.close(0))
  /** A connection, and the gateway's side of it. */
  const client = async (): Promise<{ socket: Socket; session: ClientSession }> => {
    const socket = connect(port, '127.0.0.1')
    // A client that is closed while it writes gets an error.
    socket.on('error', () => {})
    t.teardown(() => socket.destroy())
    const known = new Set(listener.sessions)
    await eventually(() => listener.sessions.size === known.size + 1)
    return { socket, session: [...listener.sessions].find((session) => !known.has(session))! }
  }
  return { listener, logger, client, frames }
}

/** The first `bytes` of a frame of 8 MiB. */
function unfinished(bytes: number): Buffer {
  const frame = Buffer.alloc(bytes)
  request.copy(frame, 0, 0, 16)
  frame.writeUInt32BE(8 * MIB, 3)
  return frame
}

test('a fault while a frame or the end of a connection is handled closes only this connection, and is logged', async (t) => {
  let faulty: ClientSession | undefined
  const fail = (session: ClientSession) => {
    if (session === faulty) throw new TypeError('a fault')
  }
  const { listener, logger, client, frames } = await start(t, { frame: fail, closed: fail })
  const [a, b] = [await client(), await client()]
  faulty = a.session
  a.socket.write(request)
  await eventually(() => listener.sessions.size === 1)
  const [line] = logger.lines.filter(({ level }) => level === 'error')
  t.regex(line!.text, /could not be handled/)
  t.is(line!.fields!.err.message, 'a fault')
  b.socket.write(request)
  await eventually(() => frames.length === 2)
  t.false(b.session.closed)
})

test('limit: unfinished requests of all clients; the largest is closed, and the others stay open', async (t) => {
  const { listener, logger, client, frames } = await start(t, { maxHeld: 2 * MIB })
  const small = await client()
  small.socket.write(request.subarray(0, 20))
  const some = await client()
  some.socket.write(unfinished(MIB))
  await eventually(() => some.session.held === MIB && small.session.held === 20)
  const most = await client()
  most.socket.write(unfinished(1.5 * MIB))
  await eventually(() => listener.sessions.size === 2)
  t.true(most.session.closed)
  t.false(some.session.closed || small.session.closed)
  t.true(logger.lines.some(({ level, text }) => level === 'warn' && text.includes('bytes of unfinished requests')))
  small.socket.write(request.subarray(20))
  await eventually(() => frames.length === 1)
  t.is(frames[0], small.session)
})

test('limit: unfinished requests that arrive at the same time never exceed it', async (t) => {
  const { listener, client } = await start(t, { maxHeld: 2 * MIB })
  const clients = []
  for (let i = 0; i < 6; i++) clients.push(await client())
  let most = 0
  for (const { socket } of clients) socket.write(unfinished(MIB))
  await eventually(() => {
    let sum = 0
    for (const session of listener.sessions) if (!session.closed) sum += session.held
    most = Math.max(most, sum)
    return listener.sessions.size <= 2 && sum === 2 * MIB
  })
  t.true(most <= 2 * MIB, `${most} bytes`)
})

slowTest(
  'limit: unread answers of all clients; the connection with most is closed, and the others stay open',
  async (t) => {
    const { listener, logger, client } = await start(t, { maxUnread: 24 * MIB })
    const [reads, some, most] = [await client(), await client(), await client()]
    reads.socket.resume()
    const header = { version: 1, messageType: MessageType.Response, codec: Codec.Seata, compressor: 0, id: 1 } as const
    const send = ({ session }: typeof some, bytes: number) => session.send(header, Buffer.alloc(bytes))
    // The kernel buffers up to 10 MB for each connection, which the process does not hold.
    send(some, 20 * MIB)
    await eventually(() => some.session.unread > 0)
    send(most, 50 * MIB)
    for (let i = 0; i < 40; i++) {
      send(reads, MIB)
      await eventually(() => reads.session.unread === 0)
    }
    await eventually(() => listener.sessions.size === 2)
    t.true(most.session.closed)
    t.false(some.session.closed || reads.session.closed)
    t.true(logger.lines.some(({ level, text }) => level === 'warn' && text.includes('bytes of unread answers')))
  }
)

test('a stop does not wait for a client whose input is no longer read', async (t) => {
  const { listener, client, frames } = await start(t, {})
  const { socket, session } = await client()
  socket.resume()
  session.stopReading()
  socket.write(request)
  await eventually(() => (session.stream as Socket).readableLength > 0)
  const ended = listener.close(60_000)
  await eventually(() => listener.sessions.size === 0)
  await ended
  t.is(frames.length, 0)
})

test('connections whose first bytes begin an HTTP request are handed over, and are no clients any more', async (t) => {
  const taken: string[] = []
  const http = (stream: ByteStream, first: Buffer) => {
    taken.push(String(first))
    stream.destroy()
  }
  const { listener, logger, client, frames } = await start(t, { http })
  const long = `POST / HTTP/1.1\r\n\r\n${'x'.repeat(40_000)}`
  // A method may arrive in parts.
  for (const first of ['GET /health HTTP/1.1\r\n', 'OPTIONS * HTTP/1.1\r\n', long, 'G', 'PO', 'DELET']) {
    const { socket } = await client()
    socket.write(first)
    await eventually(() => taken.length === 1, `the connection that begins with ${first.slice(0, 20)}`)
    t.true(taken.pop() === first, first.slice(0, 20))
    t.is(listener.sessions.size, 0)
  }
  t.deepEqual(logger.lines, [])
  for (const first of ['PRI * HTTP/3', 'get / HTTP/1.1\r\n', 'GETS', '\x16\x03\x01', ' ']) {
    const { socket } = await client()
    socket.write(first)
    await eventually(() => listener.sessions.size === 0, `the end of the connection that begins with ${first}`)
  }
  const { socket } = await client()
  socket.write(request)
  await eventually(() => frames.length === 1)
  socket.write('GET /health HTTP/1.1\r\n')
  await eventually(() => listener.sessions.size === 0)
  t.deepEqual(taken, [])
  t.is(logger.lines[0]?.fields?.code, 'SEATA_FRAME_INVALID')
})
