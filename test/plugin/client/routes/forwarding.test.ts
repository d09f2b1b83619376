// What the generated exchanges leave out: trusted callers, notices, and the app's own code around `reply.from`.
import { once } from 'node:events'
import { request as httpRequest } from 'node:http'
import { text } from 'node:stream/consumers'
import proxy from '@fastify/http-proxy'
import from from '@fastify/reply-from'
import test, { type ExecutionContext } from 'ava'
import { errorCodes, type FastifyReply } from 'fastify'
import { Agent, RetryAgent } from 'undici'
import { startProxy } from './proxy-cases.ts'
import { createService, HOUR_MS, sharedCoordinator, startCallee, TRANSACTIONAL } from './service.ts'

const server = sharedCoordinator()
const XID = '127.0.0.1:1:1'

test('only a proxy that makes reads transactions gets the notice, and only once', async (t) => {
  const { origin: upstream } = await startCallee(t)
  const { app, logged } = await createService(t, server())
  const notices = () => logged.filter(({ msg }) => msg.includes('the option methods')).length
  await app.register(proxy, app.seata.proxied({ upstream, prefix: '/a' }, { commitIf: 'status', methods: ['GET'] }))
  await app.register(
    proxy,
    app.seata.proxied({ upstream, prefix: '/b', httpMethods: ['POST'] }, { commitIf: 'status' })
  )
  await app.register(
    proxy,
    app.seata.proxied({ upstream, prefix: '/c' }, { commitIf: 'status', propagation: 'supports' })
  )
  t.is(notices(), 0)
  for (const prefix of ['/d', '/e'])
    await app.register(proxy, app.seata.proxied({ upstream, prefix }, { commitIf: 'status' }))
  t.is(notices(), 1)
})

test("another method keeps a trusted caller's XID, and a proxy does not buffer its answer", async (t) => {
  const { origin: upstream } = await startCallee(t, ({ headers }, response) => response.end(`${headers.tx_xid}`))
  const { app } = await createService(t, server(), { trust: ({ headers }) => headers.user === 'service' })
  await app.register(proxy, app.seata.proxied({ upstream }, { commitIf: 'status', methods: ['POST'], bufferLimit: 1 }))
  app.all('/own', { config: { transaction: { methods: ['POST'] } } }, async (request) => `${request.transaction?.xid}`)
  for (const url of ['/', '/own']) {
    const read = async (user: string) => (await app.inject({ url, headers: { tx_xid: XID, user } })).body
    t.deepEqual([await read('service'), await read('outsider')], [XID, 'undefined'])
  }
})

test('upgrades and preflights begin nothing, but their headers exempt no write', async (t) => {
  const { app, listen } = await createService(t, server())
  await app.register(proxy, { upstream: (await startCallee(t)).origin, prefix: '/sockets', websocket: true })
  app.all('/', TRANSACTIONAL, async (request) => (request.transaction ? 'inside' : 'outside'))
  app.all('/mandatory', { config: { transaction: { propagation: 'mandatory' } } }, async () => 'ran')
  app.all('/careless', TRANSACTIONAL, async (request) => request.transaction.xid)
  const origin = await listen()
  const send = async (method: string, headers: Record<string, string>, path = '/') =>
    text((await once(httpRequest(origin + path, { method, headers, agent: false }).end(), 'response'))[0])
  const upgrade = { connection: 'upgrade', upgrade: 'websocket' }
  const preflight = { origin, 'access-control-request-method': 'POST' }
  t.is(await send('GET', upgrade), 'outside')
  t.is(await send('OPTIONS', preflight), 'outside')
  t.is(await send('POST', { ...upgrade, ...preflight }), 'inside')
  t.is(await send('GET', { ...upgrade, upgrade: 'h2c' }), 'inside')
  t.is(await send('OPTIONS', {}), 'inside')
  t.regex(await send('OPTIONS', preflight, '/careless'), /check whether request.transaction is undefined/)
  t.regex(await send('GET', upgrade, '/mandatory'), /SEATA_NO_TRANSACTION/)
})

for (const [first, status, fate] of [
  [503, 503, 'rolled back'],
  [401, 200, 'committed'],
  [429, 503, 'rolled back']
] as const)
  test(`a request that a dispatcher repeats after ${first} is ${fate}, whatever headers the caller sends`, async (t) => {
    const undici = new RetryAgent(new Agent(), { minTimeout: 1, statusCodes: [first] })
    const statuses = [first, 200]
    const gateway = await startProxy(
      t,
      server(),
      (_, response) => response.writeHead(statuses.shift()!).end(),
      {},
      { undici }
    )
    t.is((await gateway.call('/shop', { 'seata-call': 'x', 'seata-forward': 'x' })).status, status)
    t.is(await gateway.fate(1), fate)
  })

test("an upstream's 400 rolls a proxy back, even if a hook answers 200", async (t) => {
  const replyOptions = { onResponse: (_: unknown, reply: FastifyReply) => void reply.code(200).send() }
  const gateway = await startProxy(t, server(), (_, response) => response.writeHead(400).end(), {}, { replyOptions })
  t.deepEqual([(await gateway.call()).status, await gateway.fate()], [200, 'rolled back'])
})

test('a timeout during the body of an answer names the remedy', async (t) => {
  const { origin } = await startCallee(t, (_, response) => response.writeHead(200, { 'content-length': 2 }).write('a'))
  const { app, expire } = await createService(t, server(), { propagateTo: [origin] })
  await app.register(from, { base: origin })
  app.get('/', TRANSACTIONAL, (_, reply) => reply.from('/', { rewriteHeaders: (same) => setImmediate(expire) && same }))
  t.regex((await app.inject('/')).body, /still arriving: raise timeout, or lower bufferLimit/)
})

test('a proxy obeys Seata-Rollback-Only', async (t) => {
  const headers = { 'seata-rollback-only': 'true' }
  const gateway = await startProxy(
    t,
    server(),
    (_, response) => response.writeHead(200, headers).end(),
    {},
    { http: {} }
  )
  t.deepEqual([(await gateway.call()).status, await gateway.fate()], [503, 'rolled back'])
})

/** The route adds a branch, and then forwards. The listed upstream answers with the status in the path. */
async function forwardWith(t: ExecutionContext, forward: (reply: FastifyReply, origin: string) => unknown) {
  const { origin } = await startCallee(t, ({ url, headers }, response) =>
    response.writeHead(Number(url!.slice(1))).end(JSON.stringify({ hasXid: 'tx_xid' in headers }))
  )
  const { app, work, fate, logged } = await createService(t, server(), { propagateTo: [origin] })
  await app.register(async (scope) =>
    scope.post('/', TRANSACTIONAL, (_, reply) => work().then(() => forward(reply, origin)))
  )
  await app.register(from)
  const { statusCode, body, headers } = await app.inject({ method: 'POST', url: '/' })
  return { statusCode, body, headers, logged, fate: await fate() }
}

test("the route's own response decides, and its hook can read the answer as it could from undici", async (t) => {
  const result = await forwardWith(t, (reply, origin) =>
    reply.from('/404', {
      getUpstream: () => origin,
      onResponse: async (_request, _reply, { stream }: any) => reply.code(200).send(await stream.json())
    })
  )
  t.like(result, { statusCode: 200, body: '{"hasXid":true}', fate: 'committed' })
})

test('a hook can hide a 5xx only inside mayFail', async (t) => {
  const hide = (reply: FastifyReply, origin: string) =>
    reply.from(`${origin}/500`, { onResponse: () => void reply.code(200).send() })
  t.like(await forwardWith(t, hide), { statusCode: 503, fate: 'rolled back' })
  const tolerated = await forwardWith(t, (reply, origin) => reply.server.seata.mayFail(() => hide(reply, origin)))
  t.like(tolerated, { statusCode: 200, fate: 'committed' })
})

test('a handler that has committed forwards without the XID', async (t) => {
  const result = await forwardWith(t, async (reply, origin) => {
    await reply.request.transaction.commit()
    return reply.from(`${origin}/200`)
  })
  t.like(result, { body: '{"hasXid":false}', fate: 'committed' })
})

test('an unlisted origin gets no XID, so a rollback invites no retry', async (t) => {
  const outsider = await startCallee(t)
  const { statusCode, headers, logged } = await forwardWith(t, (reply) => {
    reply.request.transaction.setRollbackOnly()
    return reply.from(outsider.origin)
  })
  t.deepEqual([statusCode, headers['retry-after'], outsider.requests[0]!.headers.tx_xid], [500, undefined, undefined])
  t.is(logged.filter(({ msg }) => msg.includes('propagateTo')).length, 1)
})

test('the method that is sent, and an XID that the app adds itself, decide whether a retry is safe', async (t) => {
  const { origin } = await startCallee(t)
  const { app } = await createService(t, server())
  await app.register(from, { base: origin })
  const options = {
    write: { method: 'POST' },
    read: { method: 'GET' },
    xid: { rewriteRequestHeaders: () => app.seata.headers() }
  } as const
  for (const [name, given] of Object.entries(options))
    app.all(`/${name}`, TRANSACTIONAL, (request, reply) => {
      request.transaction.setRollbackOnly()
      return reply.from('/', given)
    })
  const answers = [await app.inject().get('/write'), await app.inject().post('/read'), await app.inject().post('/xid')]
  t.deepEqual(
    answers.map(({ statusCode }) => statusCode),
    [500, 503, 503]
  )
})

for (const way of ['throw', 'not-found', 'failed-commit', 'timeout'])
  test(`a fallback after a ${way} is forwarded outside the transaction, which would undo its work`, async (t) => {
    const { origin } = await startCallee(t, ({ headers }, response) => response.end(`${headers.tx_xid}`))
    const { app, work, fate, expire } = await createService(t, server(), { propagateTo: [origin] })
    await app.register(from, { base: origin, http: { requestOptions: { timeout: HOUR_MS } } })
    app.setErrorHandler((_error, _request, reply) => reply.from('/'))
    app.setNotFoundHandler((_request, reply) => reply.from('/'))
    app.post('/', TRANSACTIONAL, async (request, reply) => {
      await work()
      if (way === 'throw') throw new Error('not here')
      if (way === 'not-found') reply.callNotFound()
      else if (way === 'timeout') expire()
      else {
        request.transaction.setRollbackOnly()
        reply.send()
      }
      return reply
    })
    const { statusCode, body } = await app.inject().post('/')
    t.deepEqual([statusCode, body, await fate()], [way === 'timeout' ? 500 : 200, 'undefined', 'rolled back'])
  })

for (const isListed of [true, false])
  for (const end of ['timeout', 'hang-up'])
    test(`after a ${end}, a late callback sends nothing to ${isListed ? 'a listed' : 'another'} origin`, async (t) => {
      const { origin } = await startCallee(t)
      const { app, work, fate, expire, listen } = await createService(t, server(), {
        propagateTo: isListed ? [origin] : []
      })
      await app.register(from, { base: origin })
      const working = Promise.withResolvers<{ reply: FastifyReply }>()
      app.post('/', TRANSACTIONAL, (_, reply) => void work().then(() => working.resolve({ reply })))
      const caller = httpRequest(await listen(), { method: 'POST', agent: false })
        .on('error', () => {})
        .end()
      const { reply } = await working.promise
      if (end === 'timeout') expire()
      else caller.destroy()
      t.is(await fate(), 'rolled back')
      t.notThrows(() => void reply.from('/', { rewriteRequestHeaders: () => t.fail('the request is sent') }))
    })

test("a proxy's hook may fall back for a read, but not for a write that the rollback would undo", async (t) => {
  const { origin: upstream, requests } = await startCallee(t, ({ url }, response) =>
    response.writeHead(url === '/spare' ? 200 : 404).end()
  )
  const { app } = await createService(t, server())
  const replyOptions = { onResponse: (_: unknown, reply: any) => void reply.from('/spare') }
  await app.register(proxy, app.seata.proxied({ upstream, replyOptions }, { commitIf: 'status' }))
  t.is((await app.inject().post('/')).statusCode, 502)
  t.is((await app.inject().get('/')).statusCode, 200)
  t.deepEqual(
    requests.map(({ url, headers }) => [url, 'tx_xid' in headers]),
    [
      ['/', true],
      ['/', true],
      ['/spare', false]
    ]
  )
})

test('a hook finds the fields of an answer of node:http', async (t) => {
  const { origin } = await startCallee(t, (_, response) => {
    response.writeHead(200, 'Booked', { 'X-Bank': '1' }).addTrailers({ sum: '7' })
    response.end('ok')
  })
  const { app } = await createService(t, server())
  await app.register(from, { base: origin, http: { requestOptions: { timeout: HOUR_MS } } })
  app.get('/', TRANSACTIONAL, (_, reply) =>
    reply.from('/', {
      onResponse: async (_request, _reply, { stream }: any) =>
        reply.send([await text(stream), stream.statusMessage, stream.rawHeaders?.[0], stream.trailers, stream.complete])
    })
  )
  t.deepEqual((await app.inject('/')).json(), ['ok', 'Booked', 'X-Bank', { sum: '7' }, true])
})

test("Fastify's handlerTimeout invites no retry of a write to an unlisted origin", async (t) => {
  const outsider = await startCallee(t)
  const { statusCode, headers } = await forwardWith(t, (reply) =>
    reply.from(outsider.origin, { onResponse: () => void reply.send(new errorCodes.FST_ERR_HANDLER_TIMEOUT(1, '/')) })
  )
  t.deepEqual([statusCode, headers['retry-after']], [500, undefined])
})
