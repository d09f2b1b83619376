// One port for plain and encrypted connections: what each mode accepts, and what unfinished connections cost others.

import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { mock } from 'node:test'
import { type ConnectionOptions, connect as connectTls, type TLSSocket } from 'node:tls'
import test from 'ava'
import { Acceptor, type AcceptorOptions } from '../../../../plugin/security/tls/acceptor.ts'
import { readIdentity } from '../../../../plugin/security/tls/identity.ts'
import { certificateOf } from '../../../../tc-core/base/certificate.ts'
import type { TestContext } from '../../../support/context.ts'
import { eventually } from '../../../support/eventually.ts'
import { silentLog } from '../../../support/log.ts'
import { createCertificate } from './certificates.ts'

const authority = createCertificate({ name: 'authority', names: [], isAuthority: true })
const server = createCertificate({ name: 'server', by: authority })
const identity = readIdentity(Buffer.from(server.cert), Buffer.from(server.key), Buffer.from(authority.cert))
const logger = silentLog

/** Accepts connections and answers with what it reads. */
async function open(t: TestContext, options: Partial<AcceptorOptions> = {}) {
  const accepted: Socket[] = []
  const refusals: string[] = []
  const complete = {
    plain: true,
    certificate: 'welcome',
    places: 100,
    placesInRush: 100,
    logger,
    refused: (_: string, reason: string) => refusals.push(reason),
    ...options
  } as const
  const acceptor = new Acceptor(identity, complete, (socket) => {
    accepted.push(socket)
    socket.on('error', () => {})
    socket.on('data', (bytes) => socket.write(bytes))
  })
  // Half-open connections are allowed, as by HTTP servers.
  const listener = createServer({ allowHalfOpen: true }, acceptor.offer).listen(0, '127.0.0.1')
  await once(listener, 'listening')
  const { port } = listener.address() as AddressInfo
  t.teardown(() => {
    listener.close()
    acceptor.close()
    for (const socket of accepted) socket.destroy()
  })
  return { port, accepted, refusals, acceptor, listener }
}

async function plain(t: TestContext, port: number, first: string | Buffer = ''): Promise<Socket> {
  const socket = connect(port, '127.0.0.1')
  t.teardown(() => socket.destroy())
  socket.on('error', () => {})
  await once(socket, 'connect')
  if (first.length > 0) socket.write(first)
  return socket
}

async function encrypted(t: TestContext, port: number, options: ConnectionOptions = {}): Promise<TLSSocket> {
  const socket = connectTls({ port, host: '127.0.0.1', ca: authority.cert, ...options })
  t.teardown(() => socket.destroy())
  await once(socket, 'secureConnect')
  socket.on('error', () => {})
  return socket
}

async function echo(socket: Socket, text: string): Promise<string> {
  socket.write(text)
  const [bytes] = (await once(socket, 'data')) as [Buffer]
  return bytes.toString()
}

test('one port takes plain and encrypted connections', async (t) => {
  const { port } = await open(t)
  t.is(await echo(await plain(t, port), 'plain'), 'plain')
  for (const version of ['TLSv1.2', 'TLSv1.3'] as const) {
    const socket = await encrypted(t, port, { minVersion: version, maxVersion: version })
    t.is(socket.getProtocol(), version)
    t.is(await echo(socket, 'encrypted'), 'encrypted')
  }
})

test('the certificate of a client is known if it was verified', async (t) => {
  const { port, accepted } = await open(t)
  const names = ['payments.internal', 'pay.internal']
  const known = createCertificate({ name: 'payments', names, by: authority })
  await echo(await encrypted(t, port, known), 'x')
  t.deepEqual(certificateOf(accepted[0]!), { commonName: 'payments', dnsNames: names })
  await echo(await encrypted(t, port, createCertificate({ name: 'payments' })), 'x')
  await echo(await encrypted(t, port), 'x')
  await echo(await plain(t, port), 'x')
  t.deepEqual(accepted.slice(1).map(certificateOf), [null, null, null])
  accepted[0]!.destroy()
  t.is(certificateOf(accepted[0]!), null, 'the last input of a connection may be read after its end')
})

test('a plain connection is refused if encryption is required', async (t) => {
  const { port, accepted, refusals } = await open(t, { plain: false, plainAnswer: 'no' })
  const socket = await plain(t, port, 'hello')
  const [answer] = (await once(socket, 'data')) as [Buffer]
  t.is(answer.toString(), 'no')
  await eventually(() => socket.closed, 'the end of the connection')
  t.deepEqual([accepted.length, refusals], [0, ['it is not encrypted']])
  t.is(await echo(await encrypted(t, port), 'x'), 'x')
})

test('only certificates of the authority are accepted if one is required, also over a resumed session', async (t) => {
  const { port, accepted, refusals } = await open(t, { certificate: 'required' })
  const expired = createCertificate({ by: authority, days: -1 })
  let session: Buffer | undefined
  for (const own of [{}, createCertificate(), expired]) {
    const socket = connectTls({ port, host: '127.0.0.1', ca: authority.cert, ...own })
    socket.on('error', () => {})
    socket.on('session', (ticket) => (session ??= ticket))
    await eventually(() => socket.closed, 'the end of the connection')
  }
  t.regex(refusals.join('\n'), /^it has no certificate\n.*SELF_SIGNED.*\n.*CERT_HAS_EXPIRED$/)
  const again = connectTls({ port, host: '127.0.0.1', ca: authority.cert, session })
  again.on('error', () => {})
  await eventually(() => again.closed, 'the end of the resumed connection')
  t.deepEqual([accepted.length, refusals.length], [0, 4])
  t.is(await echo(await encrypted(t, port, createCertificate({ by: authority })), 'x'), 'x')
})

test('a client cannot show another certificate later', async (t) => {
  const { port, accepted } = await open(t, { certificate: 'required' })
  const known = createCertificate({ name: 'payments', by: authority })
  const socket = await encrypted(t, port, { ...known, maxVersion: 'TLSv1.2' })
  t.is(await echo(socket, 'x'), 'x')
  const error = new Promise<Error>((resolve) => socket.once('error', resolve))
  socket.renegotiate({}, () => socket.destroy(new Error('there was another handshake')))
  t.regex((await error).message, /no renegotiation/)
  await eventually(() => accepted[0]!.closed, 'the end of the connection')
})

test('clients that say nothing or garbage do not keep out others', async (t) => {
  const places = 8
  const { port, accepted } = await open(t, { places, placesInRush: places })
  const silent = await Promise.all(Array.from({ length: 3 * places }, () => plain(t, port)))
  const half = await plain(t, port, Buffer.from('1603010200', 'hex'))
  t.is(await echo(await encrypted(t, port), 'x'), 'x')
  t.is(await echo(await plain(t, port), 'x'), 'x')
  await eventually(() => silent.filter(({ closed }) => !closed).length < places, 'the end of the oldest connections')
  const garbage = await plain(t, port, Buffer.concat([Buffer.from([0x16]), Buffer.alloc(1000, 7)]))
  await eventually(() => garbage.closed, 'the end of the connection with garbage')
  t.false(half.closed)
  t.is(accepted.length, 2)
})

test.serial('many that connect at once are all served', async (t) => {
  const places = 8
  const { port } = await open(t, { places, placesInRush: 5 * places })
  const now = performance.now()
  const clock = mock.method(performance, 'now', () => now)
  t.teardown(() => clock.mock.restore())
  const sockets = await Promise.all(Array.from({ length: 5 * places }, () => plain(t, port)))
  for (const socket of sockets) t.is(await echo(socket, 'x'), 'x')
})

test('unfinished connections end with their client', async (t) => {
  const { port, listener } = await open(t)
  const untrusting = connectTls({ port, host: '127.0.0.1' })
  await t.throwsAsync(once(untrusting, 'secureConnect'), { message: /certificate/ })
  for (const socket of [await plain(t, port), await plain(t, port, Buffer.from([0x16]))]) socket.end()
  const count = () => new Promise<number>((resolve) => listener.getConnections((_, open) => resolve(open)))
  await eventually(async () => (await count()) === 0, 'the end of all connections')
  t.pass()
})

test('unfinished connections end with the port', async (t) => {
  const { port, acceptor } = await open(t)
  const sockets = [await plain(t, port), await plain(t, port, Buffer.from([0x16]))]
  // Both were accepted when a later one has its answer.
  await echo(await plain(t, port), 'x')
  acceptor.close()
  await eventually(() => sockets.every(({ closed }) => closed), 'the end of the connections')
  t.pass()
})

test('connections from now on get the new certificate, and open ones stay', async (t) => {
  const { port, acceptor } = await open(t)
  const before = await encrypted(t, port)
  const next = createCertificate({ name: 'next', by: authority })
  acceptor.use(readIdentity(Buffer.from(next.cert), Buffer.from(next.key), null))
  const after = await encrypted(t, port)
  t.deepEqual(
    [before, after].map((socket) => socket.getPeerCertificate().subject.CN),
    ['server', 'next']
  )
  t.is(await echo(before, 'still here'), 'still here')
})

test('limit: a refused connection that says nothing keeps only its place among the unfinished ones', async (t) => {
  const { port, listener, refusals } = await open(t, {
    certificate: 'required',
    places: 1,
    placesInRush: 1,
    keptOut() {}
  })
  const connected = once(listener, 'connection')
  await encrypted(t, port)
  const [socket] = (await connected) as [Socket]
  await eventually(() => refusals.length === 1, 'the refusal')
  const next = once(listener, 'connection')
  await plain(t, port)
  await next
  t.true(socket.destroyed)
})
