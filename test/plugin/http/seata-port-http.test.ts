// HTTP on the Seata port: the same routes and limits as on the app's HTTP port, and no access that the app does not give there.

import { once } from 'node:events'
import { Agent, get, type IncomingMessage } from 'node:http'
import { connect, type Socket } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import test from 'ava'
import Fastify, { type FastifyInstance, type FastifyServerOptions } from 'fastify'
import seata from '../../../plugin/index.ts'
import { captures } from '../../golden/golden.ts'
import type { TestContext } from '../../support/context.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { eventually } from '../../support/eventually.ts'
import { linuxTest } from '../../support/linux-test.ts'
import { stopwatch } from '../../support/measuring.ts'

const LOCAL = { host: '127.0.0.1', port: 0 }

async function create(t: TestContext, options: FastifyServerOptions = {}) {
  const app = Fastify(options)
  t.teardown(() => app.close())
  app.register(seata, { port: 0, kv: 'memory:' })
  return app as unknown as FastifyInstance
}

/** An app that listens, and the port for Seata clients. */
async function start(
  t: TestContext,
  options: FastifyServerOptions = {},
  routes: (app: FastifyInstance) => void = () => {}
) {
  const app = await create(t, options)
  routes(app)
  const url = await app.listen(LOCAL)
  return { app, httpPort: Number(new URL(url).port), port: app.seata.address!.port }
}

async function dial(t: TestContext, port: number, first = ''): Promise<Socket> {
  const socket = connect(port, '127.0.0.1')
  t.teardown(() => socket.destroy())
  socket.on('error', () => {})
  await once(socket, 'connect')
  socket.write(first)
  return socket
}

const closed = (socket: Socket) => eventually(() => socket.closed, 'the end of the connection')

test('every route of the app answers, over one connection for many requests', async (t) => {
  const { app, port } = await start(t, {}, (app) => {
    app.get('/mine', async () => 'mine')
    app.post('/length', async ({ body }) => String(body).length)
  })
  const agent = new Agent({ keepAlive: true, maxSockets: 1 })
  t.teardown(() => agent.destroy())
  const sockets = new Set<Socket>()
  for (const [path, body] of [
    ['/health', '"ok"'],
    ['/mine', 'mine'],
    ['/health', '"ok"']
  ] as const) {
    const [response] = (await once(get({ port, path, agent, host: '127.0.0.1' }), 'response')) as [IncomingMessage]
    sockets.add(response.socket)
    t.is(await text(response), body)
  }
  t.is(sockets.size, 1)
  const long = { method: 'POST', body: 'x'.repeat(500_000) }
  t.is(await (await fetch(`http://127.0.0.1:${port}/length`, long)).text(), '500000')
  t.is(app.seata.health().connections, 0)
})

test("requests that Seata's own server was sent on this port get the same status and the same health", async (t) => {
  const { port } = await start(t)
  for (const name of ['http-health', 'http-unknown']) {
    const { frames } = captures().find((capture) => capture.name === `probes/${name}`)!
    const [asked, java] = frames.filter(({ hex }) => hex).map(({ hex }) => Buffer.from(hex!, 'hex').toString())
    const ours = await text(await dial(t, port, asked))
    const status = (answer: string) => answer.split(' ')[1]
    t.is(status(ours), status(java!), name)
    if (name === 'http-health') t.is(ours.split('\r\n\r\n')[1], java!.split('\r\n\r\n')[1])
  }
})

test('a request may arrive byte by byte', async (t) => {
  const { port } = await start(t)
  const socket = await dial(t, port)
  socket.setNoDelay()
  const answer = text(socket)
  for (const byte of 'GET /health HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n') {
    socket.write(byte)
    await new Promise(setImmediate)
  }
  t.regex(await answer, /^HTTP\/1\.1 200 .*"ok"$/s)
})

test('who asks the Seata port for the gateways is told to ask there again, because no other port may be open', async (t) => {
  const { port, httpPort } = await start(t)
  for (const asked of [port, httpPort]) {
    const response = await fetch(`http://127.0.0.1:${asked}/metadata/v1/cluster`)
    const { nodes } = (await response.json()) as { nodes: object[] }
    const [control, transaction] = [asked, port].map((port) => ({ host: '127.0.0.1', port }))
    const metadata = { external: [{ host: '127.0.0.1', controlPort: asked, transactionPort: port }] }
    t.deepEqual(nodes, [{ control, transaction, metadata, group: 'default', role: 'LEADER' }])
  }
})

test('a waiting watch is no Seata client, so it is not closed as one that is silent', async (t) => {
  const { app, port } = await start(t)
  const client = await dial(t, port)
  await eventually(() => app.seata.health().connections === 1)
  client.write('POST /metadata/v1/watch?default=9999999999999 HTTP/1.1\r\nhost: x\r\ncontent-length: 0\r\n\r\n')
  await eventually(() => app.seata.health().connections === 0)
  const answer = once(client, 'data')
  await app.close()
  t.regex(String(await answer), /^HTTP\/1\.1 200 /)
  await closed(client)
})

test('an upgraded connection belongs to the app alone', async (t) => {
  const { app, port } = await start(t)
  app.server.on('upgrade', (_request, socket) => socket.end(`${socket.listenerCount('data')} other readers`))
  const request = 'GET / HTTP/1.1\r\nhost: x\r\nconnection: upgrade\r\nupgrade: echo\r\n\r\n'
  t.is(await text(await dial(t, port, request)), '0 other readers')
})

test('limit: connections over both ports together', async (t) => {
  const { app, port, httpPort } = await start(t)
  app.server.maxConnections = 2
  let drops = 0
  app.server.on('drop', () => drops++)
  const request = 'GET /health HTTP/1.1\r\nhost: x\r\n\r\n'
  const open = [await dial(t, port, request), await dial(t, httpPort, request)]
  for (const socket of open) t.regex(String(await once(socket, 'data')), /^HTTP\/1\.1 200 /)
  for (const one of [port, httpPort]) await closed(await dial(t, one, request))
  t.is(drops, 2)
  open[0]!.destroy()
  const again = async () => (await fetch(`http://127.0.0.1:${port}/health`).catch(() => null))?.status === 200
  await eventually(again, 'a free place after the end of a connection')
})

test('limit: half a request is given up after the time that the app allows', async (t) => {
  const { port } = await start(t, { http: { headersTimeout: 100, connectionsCheckingInterval: 20 } } as object)
  const socket = await dial(t, port, 'GET /health HTTP/1.1\r\n')
  t.regex(await text(socket), /^HTTP\/1\.1 408 /)
})

test('a close waits for an answer, but not for silent connections or endless requests', async (t) => {
  let answer = () => {}
  const { app, port } = await start(t, {}, (app) => {
    app.get('/slow', () => new Promise((resolve) => (answer = () => resolve('done'))))
    app.get('/endless', () => new Promise(() => {}))
  })
  const requests = ['GET /health HTTP/1.1\r\n', 'GET /endless HTTP/1.1\r\nhost: x\r\n\r\n', 'G']
  const others = await Promise.all(requests.map((first) => dial(t, port, first)))
  let idleAtServer!: Socket
  app.server.on('request', ({ url, socket }) => void (url === '/health' && (idleAtServer = socket)))
  const idle = await dial(t, port, 'GET /health HTTP/1.1\r\nhost: x\r\n\r\n')
  await once(idle, 'data')
  const slow = fetch(`http://127.0.0.1:${port}/slow`)
  const none = answer
  await eventually(() => answer !== none && app.seata.health().connections === 0)
  const within = stopwatch(t)
  // The answer comes when the close has begun, and in the same turn, so that the time for answers cannot be up before.
  idleAtServer.once('close', () => answer())
  const ended = app.close()
  await closed(idle)
  t.is(await (await slow).text(), 'done')
  await ended
  within(4_000)
  for (const socket of others) await closed(socket)
})

linuxTest('an app whose HTTP server does not listen, or not there, serves no HTTP on the Seata port', async (t) => {
  for (const listen of [
    async () => {},
    (app: FastifyInstance) => app.listen({ path: join(temporaryDirectory(t), 'socket') }),
    (app: FastifyInstance) => app.listen({ host: '127.0.0.2', port: 0 })
  ]) {
    const app = await create(t)
    await app.ready()
    await listen(app)
    const response = await fetch(`http://127.0.0.1:${app.seata.address!.port}/health`)
    t.is(response.status, 503)
    t.regex(await response.text(), /does not listen on this address/)
  }
})

test('an app with HTTPS or HTTP/2 serves no HTTP on the Seata port', async (t) => {
  for (const options of [{ https: {} }, { http2: true }]) {
    const app = await create(t, options as object)
    await app.listen(LOCAL)
    const socket = await dial(t, app.seata.address!.port, 'GET /health HTTP/1.1\r\nhost: x\r\n\r\n')
    t.is(await text(socket), '')
  }
})
