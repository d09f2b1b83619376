// Encrypted clients at the Seata port: records of any size, ends of connections, and the limits that hold for plain clients too.
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { connect as connectTls, type TLSSocket } from 'node:tls'
import test, { type ExecutionContext } from 'ava'
import type { ClientSession } from '../../../../gateway/clients/client-session.ts'
import { Listener } from '../../../../gateway/clients/listener.ts'
import { Tls } from '../../../../plugin/security/tls/tls.ts'
import { Codec, MessageType } from '../../../../tc-core/wire/messages/codes.ts'
import { frameOf } from '../../../client/raw.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { eventually } from '../../../support/eventually.ts'
import { recordingLog } from '../../../support/log.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { createCertificate } from './certificates.ts'

const MIB = 1024 * 1024
const HEADER = { version: 1, messageType: MessageType.Response, codec: Codec.Seata, compressor: 0, id: 1 } as const
const { cert, key } = createCertificate()
const request = (id: number) => frameOf({ type: 1, timeout: 60_000, transactionName: 'tx' }, { id })

/** The Seata port, and the ids of the requests that it has read. */
async function start(t: ExecutionContext, maxUnread = 1024 * MIB, tlsClients: '' | 'verified' = '') {
  const file = join(temporaryDirectory(t), 'seata.pem')
  writeFileSync(file, cert + key)
  const logger = recordingLog()
  const tls = new Tls({ tls: 'required', tlsClients, tlsCert: file, tlsKey: '', tlsCa: tlsClients && file }, logger, {
    record() {}
  })
  const ids: number[] = []
  const listener = new Listener({
    maxClients: 100,
    maxInFlight: 100,
    maxHeld: MIB,
    maxUnread,
    traffic: { bytesIn: 0, bytesOut: 0, framesIn: 0 },
    logger,
    runtime: tls.clients,
    frame: (_, { id }) => void ids.push(id),
    lost() {},
    closed() {}
  })
  const { port } = await listener.listen('127.0.0.1', 0)
  t.teardown(async () => {
    await listener.close(0)
    tls.close()
  })
  /** A connection that is not read, and the gateway's side of it. */
  const client = async (at = port): Promise<{ socket: TLSSocket; session: ClientSession }> => {
    const known = new Set(listener.sessions)
    const socket = connectTls({ port: at, host: '127.0.0.1', ca: cert })
    t.teardown(() => socket.destroy())
    await once(socket, 'secureConnect')
    socket.on('error', () => {})
    await eventually(() => listener.sessions.size === known.size + 1, 'the session')
    return { socket, session: [...listener.sessions].find((session) => !known.has(session))! }
  }
  return { listener, logger, port, client, ids, tls }
}

/** Hands connections on to `port`, in pieces that are smaller than records. */
async function startRelay(t: ExecutionContext, port: number, bytes: number): Promise<number> {
  async function* cut(chunks: AsyncIterable<Buffer>) {
    for await (const chunk of chunks) {
      for (let i = 0; i < chunk.length; i += bytes) {
        yield chunk.subarray(i, i + bytes)
        await new Promise(setImmediate)
      }
    }
  }
  const relay = createServer((near) => {
    const far = connect({ port, host: '127.0.0.1', noDelay: true })
    t.teardown(() => far.destroy())
    pipeline(near, cut, far, () => {})
    far.pipe(near)
  }).listen(0, '127.0.0.1')
  t.teardown(() => relay.close())
  await once(relay, 'listening')
  return (relay.address() as AddressInfo).port
}

test('requests are read from records of any size that arrive in pieces, also the last ones before the end', async (t) => {
  const { listener, port, client, ids } = await start(t)
  const { socket } = await client(await startRelay(t, port, 11))
  const [first, ...others] = Array.from({ length: 50 }, (_, id) => request(id))
  for (const byte of first!) socket.write(Buffer.of(byte))
  socket.end(Buffer.concat(others))
  socket.resume()
  await eventually(() => listener.sessions.size === 0, 'the end of the connection')
  t.deepEqual(
    ids,
    Array.from({ length: 50 }, (_, id) => id)
  )
})

slowTest('a client that does not read its answers is not read until it does', async (t) => {
  const { client, ids } = await start(t)
  const { socket, session } = await client()
  // The kernel buffers up to 10 MB.
  session.send(HEADER, Buffer.alloc(20 * MIB))
  await eventually(() => session.paused, 'backpressure')
  t.true(session.unread > MIB, `${session.unread} bytes are unread`)
  socket.write(request(1))
  let received = 0
  socket.on('data', ({ length }: Buffer) => (received += length))
  await eventually(() => ids.length === 1, 'the request')
  t.true(received > 10 * MIB, `the request was read after ${received} bytes of answers`)
})

slowTest('limit: of clients that do not read their answers, the one with most is closed', async (t) => {
  const { listener, logger, client } = await start(t, 24 * MIB)
  const [some, most] = [await client(), await client()]
  some.session.send(HEADER, Buffer.alloc(15 * MIB))
  most.session.send(HEADER, Buffer.alloc(50 * MIB))
  await eventually(() => listener.sessions.size === 1, 'the end of a connection')
  t.deepEqual([some.session.closed, most.session.closed], [false, true])
  t.true(logger.lines.some(({ level, text }) => level === 'warn' && text.includes('bytes of unread answers')))
})

test('services that are kept out count for the alerts, but health checks and scanners do not', async (t) => {
  const { port, tls, ids } = await start(t, MIB, 'verified')
  const counted: string[] = []
  tls.attempts.count = (_subject, _failure, example = '') => void counted.push(example.replace(/.*: /, ''))
  for (const first of ['', 'GET / HTTP/1.1\r\n\r\n', request(1)])
    for (const open of [() => connect(port, '127.0.0.1'), () => connectTls({ port, host: '127.0.0.1', ca: cert })]) {
      const socket = open().on('error', () => {})
      socket.resume().end(first)
      await eventually(() => socket.closed, 'the end of the connection')
    }
  await eventually(() => counted.length >= 2, 'both services')
  t.deepEqual(counted, ['it is not encrypted', 'it has no certificate'])
  t.deepEqual(ids, [])
})
