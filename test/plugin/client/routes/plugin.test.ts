// The client as a plugin: which routes get a transaction, who may join, and what is refused at the start.
import { PassThrough } from 'node:stream'
import test from 'ava'
import Fastify, { type FastifyInstance, type FastifyRequest } from 'fastify'
import seataClient, { type RouteTransaction } from '../../../../plugin/client/index.ts'
import { turns } from '../../../support/eventually.ts'
import { createService, type Fate, sharedCoordinator, startCallee, TRANSACTIONAL, xidsIn } from './service.ts'

const server = sharedCoordinator()
const XID = '127.0.0.1:1:1'
const MANDATORY = { config: { transaction: { propagation: 'mandatory' } } } as const
const describe = async ({ transaction }: FastifyRequest) => ({
  xid: transaction?.xid,
  isLauncher: transaction?.isLauncher
})

test('a route that the plugin has not seen does not run', async (t) => {
  const app = Fastify()
  t.teardown(() => app.close())
  const handler = async () => t.fail('it ran without a transaction')
  app.register(async (before) => before.get('/sibling', TRANSACTIONAL, handler))
  app.register(async (scope) => {
    scope.register(seataClient, { servers: [server()], applicationId: 'scoped' })
    scope.get('/early', TRANSACTIONAL, handler)
    await scope.after()
    scope.get('/seen', TRANSACTIONAL, describe)
    scope.addHook('onRoute', (route) => void Object.assign(route, TRANSACTIONAL))
    scope.get('/changed', handler)
  })
  app.get('/outside', TRANSACTIONAL, handler)
  app.get('/plain', async () => 'plain')
  for (const url of ['/sibling', '/early', '/changed', '/outside']) {
    const { statusCode, body } = await app.inject(url)
    t.is(statusCode, 500, url)
    t.regex(body, /SEATA_OPTION_INVALID.*await app.register/, url)
  }
  t.true((await app.inject('/seen')).json().isLauncher)
  t.is((await app.inject('/plain')).body, 'plain')
})

test('HEAD, both spellings of a prefix, and routes that share their hooks each get one transaction', async (t) => {
  const { app, work, fate, xids } = await createService(t, server())
  const shared = { ...TRANSACTIONAL, preHandler: [async () => {}], onSend: [async () => {}] }
  const handler = () => work().then(() => 'success')
  await app.register(async (scope) => scope.get('/', shared, handler).get('/other', shared, handler), { prefix: '/in' })
  for (const method of ['GET', 'HEAD'] as const) {
    for (const url of ['/in', '/in/', '/in/other']) {
      const { body, headers } = await app.inject({ method, url })
      t.deepEqual([body, headers['content-length']], [method === 'GET' ? 'success' : '', '7'])
      t.is(await fate(xids.length - 1), 'committed')
    }
  }
  t.is(new Set(xids).size, 6)
  t.is(shared.preHandler.length, 1)
})

test('a copy of a route that another plugin declares has a transaction too', async (t) => {
  const { app } = await createService(t, server())
  app.addHook('onRoute', (route) => void (route.url === '/' && app.route({ ...route, url: '/alias' })))
  app.post('/', TRANSACTIONAL, describe)
  t.true((await app.inject({ method: 'POST', url: '/alias' })).json().isLauncher)
})

test('the transaction begins after validation and after all preHandler hooks', async (t) => {
  const { app } = await createService(t, server())
  const seen: unknown[] = []
  const look = async (request: FastifyRequest) => void seen.push(request.transaction, app.seata.current())
  const schema = { querystring: { type: 'object', required: ['id'] } }
  app.get(
    '/',
    { ...TRANSACTIONAL, schema, preHandler: look },
    async (request) => app.seata.current() === request.transaction
  )
  app.addHook('preHandler', look).addHook('onError', look)
  t.is((await app.inject('/')).statusCode, 400)
  t.is((await app.inject('/?id=1')).body, 'true')
  t.deepEqual(seen, Array(6).fill(undefined))
})

test('a lazy query that the handler returns runs in the transaction', async (t) => {
  const { app } = await createService(t, server())
  // biome-ignore lint/suspicious/noThenProperty: like the queries of ORMs
  const query = () => ({ then: (resolve: (isInside: boolean) => void) => resolve(app.seata.current() !== undefined) })
  app.get('/sync', TRANSACTIONAL, query).get('/async', TRANSACTIONAL, async () => query())
  t.deepEqual([(await app.inject('/sync')).body, (await app.inject('/async')).body], ['true', 'true'])
})

test('the handler does not run for a caller that hung up before the begin', async (t) => {
  const { app, listen } = await createService(t, server())
  const controller = new AbortController()
  const passed = Promise.withResolvers<void>()
  async function preHandler(request: FastifyRequest) {
    controller.abort()
    await new Promise((resolve) => request.raw.socket.once('close', resolve))
    passed.resolve()
  }
  app.get('/', { ...TRANSACTIONAL, preHandler }, async () => t.fail('it ran'))
  await t.throwsAsync(fetch(await listen(), { signal: controller.signal }), { any: true })
  await passed.promise
  await turns()
  await app.close()
})

test('a route without a transaction runs two hooks unless it fails, and sees no XID', async (t) => {
  const { app } = await createService(t, server(), { trust: () => t.fail('trust was asked') })
  app.get('/', { config: { transaction: false } }, async (request) => [
    xidsIn(request.headers),
    request.transaction ?? null
  ])
  t.deepEqual((await app.inject({ url: '/', headers: { TX_XID: XID, 'Seata-Xid': XID } })).json(), [[], null])
  t.deepEqual(app.printRoutes({ method: 'GET', includeHooks: true }).match(/\((on|pre)\w+\)/g), [
    '(onRequest)',
    '(preHandler)',
    '(onError)'
  ])
})

test('no route sees an XID, also outside the scope of the plugin', async (t) => {
  const app = Fastify()
  t.teardown(() => app.close())
  app.register(async (before) => before.get('/', async ({ headers }) => xidsIn(headers)))
  app.register(async (scope) => {
    await scope.register(seataClient, { servers: [server()], applicationId: 'scoped', trust: () => true })
    scope.get('/joins', MANDATORY, describe)
  })
  const get = async (url: string) => (await app.inject({ url, headers: { TX_XID: XID } })).json()
  t.deepEqual([await get('/'), await get('/joins')], [[], { xid: XID, isLauncher: false }])
})

test('a request that a handler injects does not inherit its transaction', async (t) => {
  const { app } = await createService(t, server())
  app.get('/inner', async () => app.seata.current()?.xid ?? 'none')
  app.get('/', TRANSACTIONAL, async () => (await app.inject('/inner')).body)
  t.is((await app.inject('/')).body, 'none')
})

test('the events of a body that the handler reads run in its transaction', async (t) => {
  const { app, listen } = await createService(t, server())
  const body = new PassThrough()
  app.addContentTypeParser('*', (_request, _payload, done) => done(null))
  app.post('/', TRANSACTIONAL, ({ raw, transaction }, reply) => {
    raw.resume().on('end', () => reply.send(app.seata.current() === transaction))
    body.end('last')
  })
  body.write('first')
  const init = { method: 'POST', body, duplex: 'half', headers: { 'content-type': 'a/b' } } as const
  t.is(await (await fetch(await listen(), init)).text(), 'true')
})

test('an XID joins only if trust returns true, after authentication', async (t) => {
  const users = new WeakMap<FastifyRequest, unknown>()
  const trust = async (request: FastifyRequest) => users.get(request) as boolean
  const [careful, trusting] = [await createService(t, server()), await createService(t, server(), { trust })]
  const preHandler = async (request: FastifyRequest) => void users.set(request, JSON.parse(`${request.headers.user}`))
  for (const { app } of [careful, trusting]) {
    app
      .get('/required', { ...TRANSACTIONAL, preHandler }, describe)
      .get('/mandatory', { ...MANDATORY, preHandler }, describe)
    app.get('/never', { config: { transaction: { propagation: 'never' } }, preHandler }, describe)
  }
  const get = async (app: FastifyInstance, url: string, headers: object, user = 'true') =>
    (await app.inject({ url, headers: { ...headers, user } })).json()

  for (const [{ app }, user] of [
    [careful, 'true'],
    [trusting, 'false'],
    [trusting, '"yes"']
  ] as const) {
    for (const url of ['/required', '/mandatory'])
      t.like(await get(app, url, { TX_XID: XID, 'Seata-Xid': 'other' }, user), { code: 'SEATA_NOT_JOINED' })
    t.like(await get(app, '/required', {}, user), { isLauncher: true })
    t.like(await get(app, '/mandatory', {}, user), { statusCode: 400, code: 'SEATA_NO_TRANSACTION' })
  }
  const { app } = trusting
  for (const headers of [{ TX_XID: XID }, { 'Seata-Xid': XID }, { TX_XID: XID, 'Seata-Xid': XID }])
    t.deepEqual(await get(app, '/mandatory', headers), { xid: XID, isLauncher: false })
  for (const headers of [{ TX_XID: XID, 'Seata-Xid': `${XID}2` }, { TX_XID: `${XID}, ${XID}` }, { TX_XID: "x';--" }])
    t.like(await get(app, '/required', headers), { statusCode: 400, code: 'SEATA_XID_INVALID' })
  t.like(await get(app, '/never', { TX_XID: XID }), { statusCode: 400, code: 'SEATA_IN_TRANSACTION' })
  for (const headers of [{}, { TX_XID: '' }]) t.deepEqual(await get(app, '/never', headers), {})
})

test('a participant whose work has failed never answers with a success', async (t) => {
  const callee = await createService(t, server(), { trust: () => true })
  callee.app.setErrorHandler((_error, _request, reply) => reply.code(200).send('sorry'))
  callee.app.post<{ Params: { how: string } }>('/:how', MANDATORY, async ({ params: { how }, transaction }, reply) => {
    await callee.work()
    if (how === 'throws') throw new Error('failed')
    if (how.startsWith('doomed')) transaction.setRollbackOnly()
    return reply.code(how.endsWith('409') ? 409 : 200).send('success')
  })
  const origin = await callee.listen()
  const { app } = await createService(t, server(), { propagateTo: [origin] })
  app.post('/:how', TRANSACTIONAL, async ({ url }) => `${(await fetch(origin + url, { method: 'POST' })).status}`)
  const expected: Record<string, Fate> = {
    succeeds: 'committed',
    409: 'rolled back',
    throws: 'rolled back',
    doomed: 'rolled back',
    doomed409: 'rolled back'
  }
  for (const [how, fate] of Object.entries(expected)) {
    const { statusCode } = await app.inject({ method: 'POST', url: `/${how}` })
    t.is(await callee.fate(callee.xids.length - 1), fate, how)
    t.is(statusCode, fate === 'committed' ? 200 : 503, how)
  }
})

test('a participant that answers 4xx waits for its running work, because the launcher may commit', async (t) => {
  const reached = Promise.withResolvers<void>()
  const next = await startCallee(t, async (_, response) => {
    reached.resolve()
    await turns(50)
    response.writeHead(500).end()
  })
  const { app } = await createService(t, server(), { trust: () => true, propagateTo: [next.origin] })
  app.get('/', MANDATORY, async (_, reply) => {
    void fetch(next.origin)
    await reached.promise
    return reply.code(409).send('no')
  })
  t.like(await app.inject({ url: '/', headers: { TX_XID: XID } }), { statusCode: 500, body: 'no' })
})

test('bad options stop the start', async (t) => {
  const invalid = { code: 'SEATA_OPTION_INVALID' }
  for (const options of [
    { trust: true },
    { propagateTo: 'http://a' },
    ...['a:80', 'http://a/path', 'http://*.a'].map((origin) => ({ propagateTo: [origin] }))
  ])
    await t.throwsAsync(createService(t, server(), options as object), invalid)
  const { app } = await createService(t, server())
  for (const transaction of [
    null,
    'yes',
    { timeOut: 1 },
    { timeout: -1 },
    { propagation: 'always' },
    { methods: 'POST' },
    { methods: ['post'] },
    { methods: [] },
    { commitIf: true },
    { independent: 'yes' },
    { bufferLimit: -1 }
  ]) {
    t.throws(() => app.get('/', { config: { transaction: transaction as RouteTransaction } }, describe), invalid)
    const forProxy = transaction instanceof Object ? { commitIf: 'status', ...transaction } : transaction
    t.throws(() => app.seata.proxied({}, forProxy as never), invalid)
  }
})

test('a resource cannot be declared after the start, and close waits for a running request', async (t) => {
  const { app, work, fate } = await createService(t, server())
  let closing: Promise<unknown> | undefined
  app.get('/', TRANSACTIONAL, async () => {
    closing = app.close()
    await turns()
    await work()
    return 'success'
  })
  await app.ready()
  t.throws(() => app.seata.step('late', { fence: false, run() {}, compensate() {} }), { code: 'SEATA_OPTION_INVALID' })
  t.is((await app.inject('/')).body, 'success')
  await closing
  t.is(await fate(), 'committed')
})
