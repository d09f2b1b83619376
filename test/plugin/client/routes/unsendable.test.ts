// A response that Fastify or Node.js would refuse does not commit. The same route without a transaction is the judge.
import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { connect } from 'node:http2'
import { Readable } from 'node:stream'
import test from 'ava'
import type { FastifyReply } from 'fastify'
import { TcpProxy } from '../../../e2e/proxy.ts'
import { createService, sharedCoordinator, TRANSACTIONAL } from './service.ts'

const server = sharedCoordinator()

function locked(): Response {
  const response = new Response('placed')
  response.body!.getReader()
  return response
}
function withHeader(name: string, value: string, body: () => unknown) {
  return (reply: FastifyReply) => reply.header(name, value).send(body())
}
const placed = () => 'placed'

const RESPONSES: Record<string, (reply: FastifyReply) => unknown> = {
  'a locked Response': locked,
  'a locked stream': () => locked().body,
  'a locked stream for a 204': (reply) => reply.code(204).send(locked().body),
  'a stream that has failed': () => new Readable().on('error', () => {}).destroy(new Error('gone')),
  'a destroyed stream': () => new Readable().destroy(),
  'two locations': (reply) => reply.header('location', ['/a', '/b']).send(placed()),
  'announced trailers': withHeader('trailer', 'checksum', placed),
  'announced trailers of a stream': withHeader('trailer', 'checksum', () => Readable.from(['placed'])),
  "announced trailers of Fastify's": (reply) =>
    reply
      .trailer('checksum', async () => 'a')
      .header('trailer', 'checksum')
      .send(placed()),
  'a broken status text': ({ raw }) => Object.assign(raw, { statusMessage: 'a\nb' }) && placed(),
  'keep-alive': withHeader('keep-alive', 'timeout=5', placed),
  'te with trailers': withHeader('te', 'trailers', placed)
}

async function statusOf(origin: string, path: string, http2: boolean): Promise<number | undefined> {
  if (!http2) return ((await once(request(origin + path).end(), 'response'))[0] as IncomingMessage).resume().statusCode
  const session = connect(origin)
  const [headers] = await once(session.request({ ':path': path }).resume(), 'response').finally(() => session.destroy())
  return headers[':status']
}

for (const http2 of [false, true])
  for (const [title, respond] of Object.entries(RESPONSES)) {
    // Fastify itself cannot answer after these errors, and HTTP/2 has no status text.
    if (title === 'a broken status text' || (http2 && ['keep-alive', 'two locations'].includes(title))) continue
    test(`HTTP/${http2 ? 2 : 1}: ${title} commits only if it can be sent`, async (t) => {
      const { app, work, fate, listen } = await createService(t, server(), {}, { http2 })
      app.get('/plain', async (_, reply) => respond(reply))
      app.get('/', TRANSACTIONAL, (_, reply) => work().then(() => respond(reply)))
      const origin = await listen()
      const plain = (await statusOf(origin, '/plain', http2))!
      t.deepEqual(
        [await statusOf(origin, '/', http2), await fate()],
        [plain, plain < 400 ? 'committed' : 'rolled back']
      )
    })
  }

for (const [title, http2] of [
  ['a broken status text', false],
  ['keep-alive', true],
  ['two locations', true]
] as const)
  test(`${title} rolls back, and the error handler can answer`, async (t) => {
    const { app, work, fate, listen } = await createService(t, server(), {}, { http2 })
    app.setErrorHandler((_, __, reply) => reply.removeHeader('keep-alive').removeHeader('location').code(500).send())
    app.get('/', TRANSACTIONAL, (_, reply) => work().then(() => RESPONSES[title]!(reply)))
    t.deepEqual([await statusOf(await listen(), '/', http2), await fate()], [500, 'rolled back'])
  })

for (const http2 of [false, true])
  test(`HTTP/${http2 ? 2 : 1}: an awaited reply ends if its caller hangs up during the commit`, async (t) => {
    const network = await TcpProxy.start(t, server())
    const { app, work, fate, listen } = await createService(t, network.address, {}, { http2 })
    const [sent, ended] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    app.get('/', TRANSACTIONAL, async (_, reply) => {
      await work()
      network.cut('all')
      reply.send('placed')
      sent.resolve()
      await reply
      await reply
      ended.resolve()
    })
    const origin = await listen()
    const session = http2 ? connect(origin) : undefined
    const call = (session?.request({ ':path': '/' }) ?? request(origin).end()).on('error', () => {})
    await sent.promise
    call.destroy()
    await ended.promise
    network.mend()
    session?.destroy()
    t.is(await fate(), 'committed')
  })
