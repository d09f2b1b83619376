// Single cases of the three rules of a route. ../exchanges/hooks/ generates many more, also with real plugins.
import { AsyncResource } from 'node:async_hooks'
import { once } from 'node:events'
import { connect as connectHttp2 } from 'node:http2'
import { PassThrough, Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { gzipSync } from 'node:zlib'
import proxy from '@fastify/http-proxy'
import from from '@fastify/reply-from'
import test from 'ava'
import type { FastifyInstance, FastifyReply } from 'fastify'
import type { UpstreamAnswer } from '../../../../plugin/client/index.ts'
import { TcpProxy } from '../../../e2e/proxy.ts'
import { connect } from '../../../support/app.ts'
import { eventually } from '../../../support/eventually.ts'
import { answers, type Case, post, route } from './decision-cases.ts'
import { timeOut } from './race-cases.ts'
import { createService, HOUR_MS, type Service, sharedCoordinator, startCallee, TRANSACTIONAL } from './service.ts'

const server = sharedCoordinator()
const errorWith = (statusCode: number) => Object.assign(new Error('failed'), { statusCode })
const broken = () => new Readable({ construct: (done) => setImmediate(done, errorWith(404)) })
const lower = ({ app }: Service) => app.addHook('onSend', async (_, reply) => void reply.code(200))
const commitIf = ({ body }: UpstreamAnswer) => body.length === 0 || JSON.parse(body.toString()).code === 0

/** Like @fastify/etag, for a caller that knows the tag. */
function addNotModified(app: FastifyInstance): void {
  app.addHook('onSend', async ({ headers }, reply, payload) => {
    if (!headers['if-none-match']) return payload
    reply.code(304)
    return ''
  })
}
const OUTSIDE = new AsyncResource('a shared connection')
const CONDITIONAL = { method: 'POST', url: '/', headers: { 'if-none-match': '"known"' } } as const

function bindSend({ app }: Service): void {
  app.addHook('onRequest', async (_, reply: any) => void (reply.bound = reply.send.bind(reply)))
}

const commitOnError = ({ app }: Service) => app.addHook('onError', ({ transaction }) => transaction.commit())

/** Writes all rows in the turn in which the decision begins. */
function fill(reply: FastifyReply): void {
  const rows = new PassThrough()
  reply.send(rows)
  for (let i = 0; i < 5 && !reply.sent; i++) rows.write(`${i}`)
  rows.end()
}

const CASES: Record<string, Case> = {
  'a handler may change its status until it answers': answers(
    (_, reply) => reply.code(500).code(201).send('placed'),
    201,
    /placed/,
    'committed'
  ),
  'a hook cannot commit the refusal of a Response': answers(
    () => new Response('no', { status: 402 }),
    200,
    /other/,
    'rolled back',
    ({ app }) => app.addHook('onSend', async () => 'other')
  ),
  'a hook cannot commit the refusal of an earlier hook': answers(
    () => ({}),
    200,
    /{}/,
    'rolled back',
    (service) => lower(service).addHook('preSerialization', async (_, reply) => void reply.code(402))
  ),
  'a hook may call commit() after a refusal': answers(
    (_, reply) => reply.code(402).send('no'),
    402,
    /no/,
    'committed',
    ({ app }) => app.addHook('onSend', ({ transaction }) => transaction.commit())
  ),
  'an onError hook may call commit()': answers(
    () => Promise.reject(errorWith(401)),
    401,
    /failed/,
    'committed',
    commitOnError
  ),
  'a 503 becomes 500 if an onError hook has called commit()': answers(
    () => Promise.reject(errorWith(503)),
    500,
    /failed/,
    'committed',
    commitOnError
  ),
  'an error handler may call commit()': answers(
    () => Promise.reject(errorWith(402)),
    402,
    /noted/,
    'committed',
    ({ app }) =>
      app.setErrorHandler((_, { transaction }, reply) => transaction.commit().then(() => reply.code(402).send('noted')))
  ),
  'a handler may fill a stream for as long as the reply is not sent': answers(
    (_, reply) => fill(reply),
    200,
    /^01234$/,
    'committed'
  ),
  'the same holds for a callback without the context of the request': answers(
    (_, reply) => OUTSIDE.runInAsyncScope(fill, null, reply),
    200,
    /^01234$/,
    'committed'
  ),
  'the same holds for the stream of a refusal': answers(
    (_, reply) => fill(reply.code(402)),
    402,
    /^01234$/,
    'rolled back'
  ),
  'commitIf reads the imitation of a web stream': async (t, server) => {
    const service = await createService(t, server)
    const imitation = (code: number) => ({
      getReader() {},
      [Symbol.asyncIterator]: () => Readable.from([Buffer.from(`{"code":${code}}`)])[Symbol.asyncIterator]()
    })
    service.app.post('/:code', { config: { transaction: { commitIf } } }, ({ params }: any) =>
      service.work().then(() => imitation(params.code))
    )
    for (const code of [0, 1]) t.is((await service.app.inject().post(`/${code}`)).body, `{"code":${code}}`)
    t.deepEqual(await Promise.all([0, 1].map(service.fate)), ['committed', 'rolled back'])
  },
  'a wrapper that the handler installs cannot commit a refusal': answers(
    (_, reply) => {
      const { send } = reply
      reply.send = (payload) => send.call(reply.code(200), `wrapped ${payload}`)
      return reply.code(402).send('no')
    },
    200,
    /^wrapped no$/,
    'rolled back'
  ),
  'a wrapper that the handler installs cannot commit an error': answers(
    (_, reply) => {
      const { send } = reply
      reply.send = (payload) => send.call(reply, String(payload))
      return reply.send(errorWith(402))
    },
    200,
    /^Error: failed$/,
    'rolled back'
  ),
  'a refusal through a bound send is final': answers(
    (_, reply: any) => reply.code(402).bound('no'),
    200,
    /no/,
    'rolled back',
    (service) => bindSend(service) ?? lower(service)
  ),
  'a success through a bound send commits, even without its context': answers(
    (_, reply: any) => OUTSIDE.runInAsyncScope(() => reply.bound('placed')),
    200,
    /placed/,
    'committed',
    bindSend
  ),
  'a success through a bound send commits after a hook has chosen the type': answers(
    (_, reply: any) => reply.bound('placed'),
    200,
    /placed/,
    'committed',
    (service) => bindSend(service) ?? service.app.addHook('onRequest', async (_, reply) => void reply.type('text/html'))
  ),
  'a stream that fails after the commit is no 404': answers(broken, 500, /failed/, 'committed'),
  "a stream that fails after the handler's own commit is no 404": answers(
    ({ transaction }) => transaction.commit().then(broken),
    500,
    /failed/,
    'committed'
  ),
  'a handler that has committed may refuse': answers(
    ({ transaction }, reply) => transaction.commit().then(() => reply.code(409).send('no')),
    409,
    /no/,
    'committed'
  ),
  'a handler that has committed may throw': answers(
    ({ transaction }) => transaction.commit().then(() => Promise.reject(errorWith(404))),
    404,
    /failed/,
    'committed'
  ),
  'a handler that has committed cannot write 503 to the raw response': answers(
    ({ transaction }, reply) => transaction.commit().then(() => void reply.hijack().raw.writeHead(503).end('busy')),
    500,
    /busy/,
    'committed'
  ),
  'a handler whose commit is under way cannot write 503 either': answers(
    ({ transaction }, reply) => {
      void transaction.commit()
      reply.raw.writeHead(503).end('busy')
    },
    500,
    /busy/,
    'committed'
  ),
  'a reply counts as sent while the transaction is decided': answers(
    (_, reply) => {
      reply.code(201).send('placed')
      // NestJS does one or the other after an exception.
      if (reply.sent) reply.raw.end().destroy()
      else reply.raw.destroy(new Error('the reply does not count as sent'))
    },
    201,
    /^placed$/,
    'committed'
  )
}

for (const [title, run] of Object.entries(CASES)) test(title, (t) => run(t, server()))

test('a value that a handler throws at once rolls back, although our onError hook is skipped', async (t) => {
  const { app, work, fate } = await createService(t, server())
  app.addHook('onError', () => Promise.reject(errorWith(500))).setErrorHandler(async () => 'sorry')
  let working: Promise<unknown>
  app.addHook('onSend', async () => void (await working))
  app.post('/', TRANSACTIONAL, () => {
    working = work()
    throw 'declined'
  })
  t.deepEqual([(await app.inject({ method: 'POST', url: '/' })).body, await fate()], ['sorry', 'rolled back'])
})

for (const hook of ['onRequest', 'preHandler'] as const) {
  test(`the redirect of a hook ${hook} that forgets to return commits no half of the handler`, async (t) => {
    const service = await createService(t, server())
    const worked = Promise.withResolvers<void>()
    service.app.addHook(hook as 'onRequest', async (_, reply) => void reply.redirect('/login'))
    service.app.addHook('onSend', () => worked.promise)
    route(service, () => new Promise(() => worked.resolve()))
    t.deepEqual([(await post(service)).status, await service.fate()], [302, 'rolled back'])
  })
}

test('commitIf also judges a body that a hook has removed, as the serializer would have made it', async (t) => {
  const { app, work, fate } = await createService(t, server())
  addNotModified(app)
  app.addHook('preSerialization', async (_request, _reply, code) => ({ code: String((code as number[])[0]) }))
  const schema = { response: { 200: { type: 'object', properties: { code: { type: 'number' } } } } }
  app.route({
    method: ['GET', 'POST'],
    url: '/:code',
    schema,
    config: { transaction: { commitIf } },
    handler: ({ params }: any) => work().then(() => [params.code])
  })
  const statuses = []
  for (const url of ['/0', '/1']) statuses.push((await app.inject({ ...CONDITIONAL, url })).statusCode)
  for (const url of ['/0', '/1']) statuses.push((await app.inject({ method: 'HEAD', url })).statusCode)
  t.deepEqual(statuses, [304, 304, 200, 200])
  t.deepEqual(await Promise.all([0, 1, 2, 3].map(fate)), ['committed', 'rolled back', 'committed', 'rolled back'])
})

for (const key of ['200', '2xx', 'default'])
  test(`commitIf gets a removed body as the schema of its content type for ${key} makes it`, async (t) => {
    const { app, work, fate } = await createService(t, server())
    addNotModified(app)
    const schema = { type: 'object', properties: { code: { type: 'number' } } }
    const response = { [key]: { content: { 'application/json': { schema } } } }
    app.post('/:code', { schema: { response }, config: { transaction: { commitIf } } }, ({ params }) =>
      work().then(() => params)
    )
    for (const url of ['/0', '/1']) t.is((await app.inject({ ...CONDITIONAL, url })).statusCode, 304)
    t.deepEqual(await Promise.all([0, 1].map(fate)), ['committed', 'rolled back'])
  })

test('a caller cannot hide a stream from commitIf', async (t) => {
  const { app, work, fate } = await createService(t, server())
  addNotModified(app)
  app.post('/', { config: { transaction: { commitIf } } }, () => work().then(() => Readable.from(['{"code":1}'])))
  t.deepEqual([(await app.inject(CONDITIONAL)).body, await fate()], ['{"code":1}', 'rolled back'])
})

for (const [status, code, transaction, expected, answered] of [
  [402, 0, {}, 'rolled back', 304],
  [200, 0, {}, 'committed', 304],
  [200, 1, { commitIf }, 'rolled back', 200]
] as const) {
  test(`a conditional request through a proxy is ${expected} after the upstream's ${status} with code ${code}`, async (t) => {
    const backend = await createService(t, server(), { trust: () => true })
    addNotModified(backend.app)
    route(backend, (_, reply) => reply.code(status).send({ code }))
    const { app } = await createService(t, server())
    await app.register(
      proxy,
      app.seata.proxied({ upstream: await backend.listen() }, { commitIf: 'status', ...transaction })
    )
    const { statusCode, headers } = await app.inject(CONDITIONAL)
    t.deepEqual([statusCode, headers['seata-reason'], await backend.fate()], [answered, undefined, expected])
  })
}

const forwardWith = (onResponse?: (reply: any, response: any) => void) => (_base: string, _request: any, reply: any) =>
  reply.from('/', onResponse && { onResponse: (_: unknown, reply: any, response: any) => onResponse(reply, response) })
const fetchWithTag = (base: string, { headers }: any) =>
  fetch(base, { method: 'POST', headers: { 'if-none-match': headers['if-none-match'] } })

for (const [title, status, handler, expected] of [
  ['passes on the hidden refusal', 402, forwardWith(), 'rolled back'],
  ['streams the hidden refusal', 402, forwardWith((reply, { stream }) => reply.send(stream)), 'rolled back'],
  ['makes up for the hidden refusal', 402, forwardWith((reply) => reply.code(200).send('instead')), 'committed'],
  ['fetches the hidden refusal', 402, fetchWithTag, 'rolled back'],
  ['fetches the unmodified success', 200, fetchWithTag, 'committed']
] as const) {
  test(`a route that ${title} of its upstream is ${expected}`, async (t) => {
    const backend = await createService(t, server(), { trust: () => true })
    addNotModified(backend.app)
    backend.app.post('/', TRANSACTIONAL, (_, reply) => reply.code(status).send())
    const base = await backend.listen()
    const { app, work, fate } = await createService(t, server(), { propagateTo: [base] })
    await app.register(from, { base })
    app.post('/', TRANSACTIONAL, (request, reply) => work().then(() => handler(base, request, reply)))
    await app.inject(CONDITIONAL)
    t.is(await fate(), expected)
  })
}

test('an upstream reports no refusal that comes after its success has passed the hooks', async (t) => {
  const backend = await createService(t, server(), { trust: () => true })
  route(backend, (_, reply) => reply.send('placed').code(409).send('dropped'))
  const { app } = await createService(t, server())
  await app.register(proxy, app.seata.proxied({ upstream: await backend.listen() }, { commitIf: 'status' }))
  t.deepEqual([(await app.inject({ method: 'POST', url: '/' })).body, await backend.fate()], ['placed', 'committed'])
})

test('a refusal is 500 if somebody else has committed, although the error handler answers 400', async (t) => {
  const service = await createService(t, server())
  const other = await connect(t, { port: Number(server().split(':')[1]) })
  await other.keepAlive().registerTM()
  service.app.setErrorHandler((_error, _request, reply) => reply.code(400).send())
  const step = service.app.seata.tcc('slow', {
    fence: false,
    prepare() {},
    commit: () => answered.promise,
    rollback() {}
  })
  const answered = Promise.withResolvers<void>()
  route(service, async ({ transaction }, reply) => {
    await step()
    other.commit(transaction.xid).catch(() => {})
    await service.fate()
    return reply.code(402).send('no')
  })
  const { status } = await post(service)
  answered.resolve()
  t.is(status, 500)
})

test('a proxy with commitIf passes on the condition that nothing exists', async (t) => {
  const { origin, requests } = await startCallee(t, (_, response) => response.end())
  const { app } = await createService(t, server())
  await app.register(proxy, app.seata.proxied({ upstream: origin }, { commitIf }))
  await app.inject({ method: 'PUT', url: '/', headers: { 'if-none-match': '*' } })
  t.is(requests[0]!.headers['if-none-match'], '*')
})

test('a route that has joined answers as its hook says, but its refused work does not commit', async (t) => {
  const service = await createService(t, server(), { trust: () => true })
  route(service, (_, reply) => reply.code(404).send('none'))
  await lower(service).ready()
  const { seata } = service.app
  const call = async () =>
    t.is((await service.app.inject({ method: 'POST', url: '/', headers: seata.headers() })).statusCode, 200)
  await t.throwsAsync(seata.transaction({}, call), { code: 'SEATA_ROLLED_BACK' })
  t.is(await service.fate(), 'rolled back')
})

for (const [title, isEarly, prepare] of [
  [
    'a hook that always throws 503',
    false,
    (app) =>
      app.addHook(
        'onSend',
        async (_, { statusCode }) => void (statusCode > 200 && (await Promise.reject(errorWith(503))))
      )
  ],
  ['an error handler that answers 400', false, (app) => app.setErrorHandler((_, __, reply) => reply.code(400).send())],
  [
    'an error handler that answers 400 to the error of commit()',
    true,
    (app) => app.setErrorHandler((_, __, reply) => reply.code(400).send())
  ]
] as [string, boolean, (app: FastifyInstance) => unknown][]) {
  test(`an unknown outcome is 500 in spite of ${title}`, async (t) => {
    const network = await TcpProxy.start(t, server())
    const service = await createService(t, network.address, { commitTimeout: 1 })
    prepare(service.app)
    service.app.post('/', TRANSACTIONAL, async ({ transaction }) => {
      network.close()
      if (isEarly) await transaction.commit()
      return 'placed'
    })
    t.is((await post(service)).status, 500)
  })
}

for (const propagation of ['required', 'requiresNew'] as const) {
  test(`a second attempt in an error handler is committed with the propagation ${propagation}`, async (t) => {
    const service = await createService(t, server())
    const { app, work, fate } = service
    app.setErrorHandler(() => app.seata.transaction({ propagation }, work).then(() => 'placed'))
    route(service, () => Promise.reject(errorWith(500)))
    t.deepEqual(
      [await (await post(service)).text(), await fate(0), await fate(1)],
      ['placed', 'rolled back', 'committed']
    )
  })
}

test('a handlerTimeout during the commit neither replaces a stream nor cuts it short', async (t) => {
  const { app, work, fate } = await createService(t, server())
  app.get('/', { ...TRANSACTIONAL, handlerTimeout: HOUR_MS }, async (request, reply) => {
    await work()
    const rows = new PassThrough()
    reply.send(rows)
    OUTSIDE.runInAsyncScope(timeOut, null, request)
    rows.end(`sent: ${reply.sent}`)
  })
  const { statusCode, body } = await app.inject('/')
  t.deepEqual([statusCode, body, await fate()], [200, 'sent: false', 'committed'])
})

test('a handlerTimeout after the commit of the handler is no 408', async (t) => {
  const { app } = await createService(t, server())
  app.setErrorHandler((_error, _request, reply) => reply.code(408).send())
  app.get('/', { ...TRANSACTIONAL, handlerTimeout: HOUR_MS }, async (request) => {
    await request.transaction.commit()
    await new Promise(() => timeOut(request))
  })
  t.is((await app.inject('/')).statusCode, 500)
})

test('a forwarded request that fails after the answer does not stall the decision', async (t) => {
  const arrived = Promise.withResolvers<() => void>()
  const { origin } = await startCallee(t, ({ socket }) => arrived.resolve(() => socket.destroy()))
  const service = await createService(t, server(), { propagateTo: [origin] })
  await service.app.register(from, { base: origin })
  route(service, async (_, reply) => {
    reply.from('/')
    const breakOff = await arrived.promise
    reply.send('placed')
    breakOff()
  })
  t.deepEqual([(await post(service)).status, await service.fate()], [503, 'rolled back'])
})

test("the handler's bindings reach the last lines of the request's log", async (t) => {
  const lines: any[] = []
  const logger = { stream: { write: (line: string) => void lines.push(JSON.parse(line)) } }
  const service = await createService(t, server(), {}, { logger })
  route(service, ({ log }: any) => log.setBindings({ order: 4711 }) ?? Promise.reject(errorWith(500)))
  await post(service)
  await eventually(() => lines.some(({ msg }) => msg === 'request completed'))
  for (const last of ['failed', 'request completed'])
    t.like(
      lines.find(({ msg }) => msg === last),
      { order: 4711, xid: service.xids[0] }
    )
})

test('HTTP/2: the Response of a fetch leaves as on a plain route', async (t) => {
  const { origin } = await startCallee(t, ({ url }, response) => {
    if (url === '/chunked') return void response.write('rece', () => response.end('ipt'))
    response.setHeader('content-encoding', 'gzip').end(gzipSync('receipt'))
  })
  const { app, listen } = await createService(t, server(), {}, { http2: true })
  app.get('/:kind', TRANSACTIONAL, ({ url }) => fetch(origin + url))
  const session = connectHttp2(await listen())
  t.teardown(() => session.destroy())
  for (const path of ['/chunked', '/compressed']) {
    const stream = session.request({ ':path': path })
    const [head] = await once(stream, 'response')
    t.deepEqual([head[':status'], head['content-length'], await text(stream)], [200, undefined, 'receipt'])
  }
})
