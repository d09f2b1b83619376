// The limits of gRPC connections and streams, what bad bytes close, and how streams end.
import { once } from 'node:events'
import { connect, type IncomingHttpHeaders, type OutgoingHttpHeaders } from 'node:http2'
import { connect as connectTcp } from 'node:net'
import { status } from '@grpc/grpc-js'
import test from 'ava'
import { Listener, type ListenerOptions } from '../../../../gateway/clients/listener.ts'
import { MAX_STREAMS } from '../../../../gateway/clients/transports/grpc-connection.ts'
import { MessageType } from '../../../../tc-core/wire/messages/codes.ts'
import { encode, grpcChannel, Http2Type, http2Frame, javaOverGrpc, PATH, withPrefix } from '../../../client/grpc.ts'
import { TestClock } from '../../../support/clock.ts'
import type { TestContext } from '../../../support/context.ts'
import { eventually } from '../../../support/eventually.ts'
import { recordingLog } from '../../../support/log.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { begun, start as startGateway } from '../../fake-upstream.ts'

const MIB = 1024 * 1024
const PING = withPrefix(encode({ id: 1, messageType: MessageType.Ping }))

/** A listener that answers each frame with a pong. */
async function start(t: TestContext, options: Partial<ListenerOptions> = {}) {
  const [clock, logger] = [new TestClock(), recordingLog()]
  const listener = new Listener({
    ...{ maxClients: 1000, maxInFlight: 100, maxHeld: MIB, maxUnread: MIB, logger, runtime: clock },
    traffic: { bytesIn: 0, bytesOut: 0, framesIn: 0 },
    frame: (session, frame) => session.send({ ...frame, messageType: MessageType.Pong }, Buffer.alloc(0)),
    lost() {},
    closed() {},
    ...options
  })
  const { port } = await listener.listen('127.0.0.1', 0)
  t.teardown(() => clock.run(listener.close(0)))
  const connection = async () => {
    const session = connect(`http://127.0.0.1:${port}`).on('error', () => {})
    t.teardown(() => session.destroy())
    await once(session, 'remoteSettings')
    const open = (headers: OutgoingHttpHeaders = {}) => {
      const stream = session.request({
        ':method': 'POST',
        ':path': PATH,
        'content-type': 'application/grpc',
        ...headers
      })
      const told: IncomingHttpHeaders = {}
      for (const event of ['response', 'trailers']) stream.on(event, (more) => Object.assign(told, more))
      stream.on('error', () => {})
      const ping = () => once(stream.resume(), 'data', void stream.write(PING))
      const ending = async () => {
        await eventually(() => stream.resume().closed)
        return `${told['grpc-status'] ?? told[':status']} ${decodeURI(String(told['grpc-message'] ?? ''))}`
      }
      return { stream, ping, ending }
    }
    return { session, open }
  }
  return { listener, port, clock, connection, codes: () => logger.lines.map(({ fields }) => fields?.code) }
}

test('a bad message ends its stream with the reason, and no other stream', async (t) => {
  const { open } = await (await start(t)).connection()
  const good = open()
  for (const [bytes, reason] of [
    [withPrefix(Buffer.alloc(0), 8 * MIB + 1), /^3 .*8388609 bytes is above the limit/],
    [withPrefix(Buffer.of(34, 9)), /^3 a gRPC message cannot be read/],
    [withPrefix(Buffer.alloc(4000, Buffer.of(26, 0))), /^3 .*more than 1000 fields/],
    [Buffer.of(1, 0, 0, 0, 0), /^3 gRPC's compression is not supported/],
    [withPrefix(encode({ headMap: { 'codec-type': '22' } })), /^3 the codec-type .* must be 40/],
    [withPrefix(encode({ headMap: { 'compress-type': 'zip' } })), /^3 .*compress-type .* is invalid/],
    [withPrefix(encode({ body: Buffer.of(0xda, 0xda) })), /^3 .*not a protobuf Any/]
  ] as const) {
    const bad = open()
    bad.stream.write(bytes)
    t.regex(await bad.ending(), reason)
    await good.ping()
  }
})

test('other methods, encodings and plain HTTP/2 are refused', async (t) => {
  const { open } = await (await start(t)).connection()
  t.regex(await open({ ':path': '/grpc.health.v1.Health/Check' }).ending(), /^12 only .*sendRequest is served/)
  t.regex(await open({ 'grpc-encoding': 'gzip' }).ending(), /^12 gRPC's compression/)
  t.is(await open({ 'content-type': 'text/plain' }).ending(), '415 ')
})

test('bad HTTP/2 closes its own connection, and is logged', async (t) => {
  const { port, connection, codes } = await start(t)
  const good = (await connection()).open()
  const preface = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')
  const settings = http2Frame(Http2Type.Settings, 0, Buffer.alloc(0))
  for (const bytes of [
    [Buffer.from('PRI * HTTP/2.0\r\n\r\nXX\r\n\r\n')],
    [preface, Buffer.alloc(9, 0xff)],
    [preface, settings, http2Frame(Http2Type.Data, 0, PING)],
    [preface, settings, http2Frame(Http2Type.Headers, 1, Buffer.alloc(9, 0xff), 4)]
  ]) {
    const socket = connectTcp(port, '127.0.0.1').on('error', () => {})
    socket.resume().write(Buffer.concat(bytes))
    await eventually(() => socket.closed, `the end after ${bytes.at(-1)!.toString('hex')}`)
    await good.ping()
  }
  t.deepEqual(codes(), ['SEATA_FRAME_INVALID'])
})

test('each stream and each unused connection counts as a client, and gives its place back', async (t) => {
  const { listener, connection } = await start(t, { maxClients: 3 })
  const [{ session, open }, unused] = [await connection(), await connection()]
  t.is(session.remoteSettings.maxConcurrentStreams, MAX_STREAMS)
  await open().ping()
  for (let round = 0; round < 4; round++) {
    const last = open()
    await last.ping()
    t.regex(await open().ending(), /^14 .*3/)
    last.stream.destroy()
    await eventually(() => listener.sessions.size === 1)
  }
  await open().ping()
  await unused.open().ping()
  t.is(listener.sessions.size, 3)
})

test('unfinished messages count for the limit of all clients', async (t) => {
  const { connection, codes } = await start(t)
  const { open } = await connection()
  const [good, large] = [open(), open()]
  large.stream.write(withPrefix(Buffer.alloc(MIB + 1), 8 * MIB))
  t.regex(await large.ending(), /^14 /)
  t.deepEqual(codes(), ['SEATA_TOO_MUCH_HELD'])
  await good.ping()
})

for (const end of ['reads', 'resets', 'stays'] as const)
  slowTest(`a stream with unread answers is paused while others go on, and its client then ${end}`, async (t) => {
    const { listener, clock, connection, codes } = await start(t)
    const { open } = await connection()
    const [deaf, good] = [open(), open()]
    const pings = 40_000
    deaf.stream.write(Buffer.alloc(pings * PING.length, PING))
    await eventually(() => [...listener.sessions].some(({ stuck, paused }) => stuck && paused))
    await good.ping()
    t.true(listener.traffic.framesIn < pings)
    if (end === 'reads') deaf.stream.resume()
    if (end === 'resets') deaf.stream.destroy()
    if (end === 'stays') clock.pass(500)
    await eventually(() => (end === 'reads' ? listener.traffic.framesIn > pings : listener.sessions.size === 1))
    t.deepEqual(codes(), end === 'stays' ? ['SEATA_TOO_MUCH_HELD'] : [])
    await good.ping()
  })

test("Seata's pings and those of HTTP/2 keep a client, but silent and unused connections are closed", async (t) => {
  const { listener, clock, connection } = await start(t)
  const [seata, http2, silent, unused] = await Promise.all([connection(), connection(), connection(), connection()])
  const streams = [seata.open(), http2.open(), silent.open()]
  await Promise.all(streams.map(({ ping }) => ping()))
  for (let round = 0; round < 4; round++) {
    clock.pass(16_000)
    await streams[0]!.ping()
    await new Promise((resolve) => http2.session.ping(resolve))
  }
  await eventually(() => silent.session.destroyed && unused.session.destroyed)
  t.is(listener.sessions.size, 2)
})

test('a gateway that stops sends its last answers, and sends new streams elsewhere at once', async (t) => {
  const { port, gateway, upstream, clock } = await startGateway(t)
  upstream.on = () => {}
  const channel = grpcChannel(t, port)
  const [standard, java] = [channel.client(), javaOverGrpc(t, port)]
  await Promise.all([standard.registerTM(), java.registerTM()])
  const answers = Promise.all([standard.begin(), java.begin()])
  await eventually(() => upstream.requests.length === 2)
  const stopped = gateway.stop(60_000)
  await eventually(() => !channel.isReady(), 'GOAWAY, although a stream is still open')
  for (const request of upstream.requests) request.answer(begun('last'))
  clock.pass(5)
  await stopped
  t.like(await answers, [{ xid: 'last' }, { xid: 'last' }])
  t.like(await standard.ended, { code: status.UNAVAILABLE })
  await eventually(() => java.socket.closed)
})

test('a client that is sent away loses its connection, but not one that has ended its stream itself', async (t) => {
  const { connection, listener, clock } = await start(t, { frame: (client) => client.end() })
  const { session, open } = await connection()
  const first = open()
  first.stream.end()
  await eventually(() => [...listener.sessions][0]?.stream.isHalfClosed === true)
  clock.pass(2_000)
  t.is(await first.ending(), `${status.OK} `)
  const second = open()
  second.stream.write(PING)
  t.regex(await second.ending(), new RegExp(`^${status.UNAVAILABLE} `))
  await eventually(() => session.destroyed, 'the end of the connection')
})

test('a connection whose first bytes arrive during a stop gets GOAWAY too', async (t) => {
  const { listener, port } = await start(t)
  const socket = connectTcp(port, '127.0.0.1')
  await eventually(() => listener.sessions.size === 1)
  listener.stopAccepting()
  const session = connect(`http://127.0.0.1:${port}`, { createConnection: () => socket }).on('error', () => {})
  t.teardown(() => session.destroy())
  t.is((await once(session, 'goaway'))[0], 0)
})
