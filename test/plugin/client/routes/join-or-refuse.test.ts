// A write inside a transaction joins it, or is refused. It never commits alone by mistake.
import { once } from 'node:events'
import { request as httpRequest } from 'node:http'
import proxy from '@fastify/http-proxy'
import from from '@fastify/reply-from'
import test, { type ExecutionContext } from 'ava'
import Fastify, { type FastifyReply, type FastifyRequest, type InjectOptions } from 'fastify'
import { Agent, request } from 'undici'
import seataClient, { type SeataClientOptions } from '../../../../plugin/client/index.ts'
import { systemRuntime } from '../../../../tc-core/base/runtime.ts'
import { startScripted } from '../scripted-server.ts'
import { createService, sharedCoordinator, startCallee, startSeata, TRANSACTIONAL, xidsIn } from './service.ts'

const server = sharedCoordinator()
const XID = { TX_XID: '127.0.0.1:1:1' }
const WITHHELD = { 'seata-withheld': 'true' }
const POST = { method: 'POST' } as const

const ROUTES = {
  plain: undefined,
  alone: false,
  required: true,
  supports: { propagation: 'supports' },
  requiresNew: { propagation: 'requiresNew' },
  notSupported: { propagation: 'notSupported' },
  never: { propagation: 'never' },
  puts: { methods: ['PUT'] }
} as const

/** A service with one route of each kind, whose `trust` needs the result of a route's own hook. */
async function startRoutes(t: ExecutionContext, options: Partial<SeataClientOptions>, coordinator = server()) {
  const users = new WeakSet<FastifyRequest>()
  const trust = options.trust && ((request: FastifyRequest) => users.has(request) && options.trust!(request))
  const service = await createService(t, coordinator, { ...options, trust })
  const ran: string[] = []
  const preHandler = async (request: FastifyRequest) => void users.add(request)
  for (const [name, transaction] of Object.entries(ROUTES))
    service.app.all(`/${name}`, { config: { transaction }, preHandler }, async ({ url }) => String(ran.push(url)))
  /** The requests that are refused, of all with these headers. */
  async function refused(headers: object): Promise<string[]> {
    const lines = []
    for (const method of ['GET', 'POST'] as const)
      for (const name of [...Object.keys(ROUTES), 'missing']) {
        const before = ran.length
        const answer = await service.app.inject({ method, url: `/${name}`, headers: { ...headers } })
        if (answer.statusCode === (name === 'missing' ? 404 : 200)) continue
        t.like(answer, { statusCode: 400, headers: { 'cache-control': 'no-store' } })
        t.deepEqual([answer.json().code, ran.length], ['SEATA_NOT_JOINED', before])
        lines.push(`${method} ${name}`)
      }
    return lines
  }
  return { ...service, ran, refused }
}

const WOULD_COMMIT_ALONE = ['GET required', 'GET supports', 'POST plain', 'POST required', 'POST supports', 'POST puts']

test('an XID that is not trusted is refused wherever work would commit alone', async (t) => {
  for (const options of [{}, { trust: () => false }]) {
    const { refused } = await startRoutes(t, options)
    t.deepEqual(await refused(XID), WOULD_COMMIT_ALONE)
    t.deepEqual(await refused(WITHHELD), [], 'the transactions of an outsider are its own affair')
    t.deepEqual(await refused({}), [])
  }
})

test('a trusted caller is refused if it withholds its XID, but an XID wins over that header', async (t) => {
  const { refused, app } = await startRoutes(t, { trust: () => true })
  t.deepEqual(await refused(WITHHELD), WOULD_COMMIT_ALONE)
  const ask = async (url: string) => (await app.inject({ ...POST, url, headers: { ...XID, ...WITHHELD } })).body
  t.regex(await ask('/required'), /^\d+$/)
  t.regex(await ask('/plain'), /set config.transaction to true, or to false/)
})

test("a customer's headers reach neither the coordinator nor a backend", async (t) => {
  const scripted = await startScripted(t, systemRuntime)
  const { app } = await startRoutes(t, {}, scripted.address)
  const backend = await startCallee(t)
  await app.register(proxy, { upstream: backend.origin, prefix: '/backend' })
  const headers = { ...XID, ...WITHHELD, 'seata-writers': 'a', 'seata-work': 'b' }
  for (const url of ['/required', '/backend']) t.is((await app.inject({ ...POST, url, headers })).statusCode, 400)
  t.is((await app.inject({ url: '/backend', headers })).statusCode, 200)
  t.notRegex(Object.keys(backend.requests[0]!.headers).join(), /xid|seata/)
  t.deepEqual([...scripted.named('GlobalBegin'), ...scripted.named('BranchReport')], [])
})

const CALLS = {
  fetch: (url: string) => fetch(url, POST),
  undici: (url: string) => request(url, { ...POST, headers: ['accept', '*/*'] }),
  'node:http': async (url: string) => (await once(httpRequest(url, POST).end(), 'response'))[0].resume(),
  'reply.from': (url: string, reply: FastifyReply) => new Promise((onResponse) => reply.from(url, { onResponse }))
}

for (const [way, call] of Object.entries(CALLS))
  test(`${way}: a caller that ignores the refusal rolls back, and is told the cure`, async (t) => {
    const [trusting, careful] = [await startRoutes(t, { trust: () => true }), await startRoutes(t, {})]
    const [unlisted, listed, provider] = [await trusting.listen(), await careful.listen(), await startCallee(t)]
    const { app } = await createService(t, server(), { propagateTo: [listed] })
    await app.register(from, { destroyAgent: true })
    app.post<{ Querystring: { url: string; outside?: string } }>('/', TRANSACTIONAL, async ({ query }, reply) => {
      const propagation = query.outside ? 'notSupported' : 'required'
      await app.seata.transaction({ propagation }, () => call(query.url, reply))
      return reply.code(200).send('placed')
    })
    const order = async (query: Record<string, string>) => (await app.inject({ ...POST, url: '/', query })).body
    t.regex(await order({ url: `${unlisted}/required` }), /SEATA_ROLL.*list this service in the caller's propagateTo/)
    t.regex(await order({ url: `${listed}/required` }), /SEATA_ROLL.*the option trust does not accept/)
    t.regex(await order({ url: `${listed}/plain` }), /SEATA_ROLL.*set config.transaction/)
    t.deepEqual([...trusting.ran, ...careful.ran], [])
    t.is(await order({ url: `${unlisted}/required`, outside: 'yes' }), 'placed')
    t.is(await order({ url: provider.origin }), 'placed')
    t.notRegex(JSON.stringify(provider.requests[0]!.headers), /:\d+:\d+/, 'no XID goes to an unlisted origin')
  })

test('a caller without any listed origin withholds its XID too, also through a dispatcher of its own', async (t) => {
  const bank = await startRoutes(t, { trust: () => true })
  const url = `${await bank.listen()}/required`
  const seata = await startSeata(t, server())
  await t.throwsAsync(
    seata.transaction({}, () => fetch(url, POST)),
    { message: /propagateTo/ }
  )
  t.is((await seata.transaction({}, () => request(url, { ...POST, dispatcher: new Agent() }))).statusCode, 400)
  t.deepEqual(bank.ran, [])
})

test('an action that undoes its calls itself may call an unlisted service', async (t) => {
  const bank = await startRoutes(t, { trust: () => true })
  const url = `${await bank.listen()}/required`
  const { app } = await createService(t, server())
  const pay = app.seata.step('pay', { fence: false, nested: 'outside', run: () => fetch(url, POST), compensate() {} })
  await app.ready()
  t.is((await app.seata.transaction({}, () => pay())).status, 200)
})

test('an XID that the app sends itself is not called withheld, and its answer is left to the app', async (t) => {
  const { origin, requests } = await startCallee(t, (_, response) =>
    response.setHeader('seata-rollback-only', 'true').end()
  )
  const seata = await startSeata(t, server())
  await seata.transaction({}, async () => {
    await fetch(origin, { headers: seata.headers() })
    await once(httpRequest(origin, { headers: seata.headers() }).end(), 'response').then(([answer]) => answer.resume())
  })
  for (const { headers } of requests) t.deepEqual([xidsIn(headers).length, headers['seata-withheld']], [2, undefined])
})

test('app.inject joins with the headers of its transaction, even without trust, and is refused without them', async (t) => {
  const { app, work, fate, ran } = await startRoutes(t, {})
  app.post('/pay', TRANSACTIONAL, () => work().then(() => 'paid'))
  await app.ready()
  const { seata } = app
  const inject = (url: string, more: InjectOptions = POST) => seata.transaction({}, () => app.inject({ url, ...more }))
  await t.throwsAsync(inject('/pay'), { message: /give app.inject the headers of seata.headers/ })
  await t.throwsAsync(inject('/plain'), { message: /set config.transaction/ })
  await t.throwsAsync(inject('/pay', { ...POST, headers: XID }), { message: /trust/ })
  t.deepEqual(ran, [])
  for (const url of ['/alone', '/requiresNew']) t.is((await inject(url)).statusCode, 200)
  t.is((await inject('/plain', {})).statusCode, 200)
  const batch = async () => {
    t.is((await app.inject({ ...POST, url: '/pay', headers: seata.headers() })).body, 'paid')
    throw new Error('sold out')
  }
  await t.throwsAsync(seata.transaction({}, batch), { message: 'sold out' })
  t.is(await fate(), 'rolled back')
})

test('inject is refused on the app of another client too', async (t) => {
  const { app, ran } = await startRoutes(t, {})
  await app.ready()
  const seata = await startSeata(t, server())
  const inject = () => app.inject({ ...POST, url: '/required' })
  await t.throwsAsync(seata.transaction({}, inject), { message: /give app.inject the headers/ })
  t.deepEqual(ran, [])
})

test('a server that has started inside a transaction does not take its callers for that transaction', async (t) => {
  const { app, listen } = await startRoutes(t, {})
  await app.ready()
  const { seata } = app
  const outside = (origin: string) =>
    seata.transaction({ propagation: 'notSupported' }, () => fetch(`${origin}/plain`, POST))
  t.is((await seata.transaction({}, () => listen().then(outside))).status, 200)
})

test('a plain route that was declared before the plugin had loaded refuses a withheld XID', async (t) => {
  const app = Fastify()
  t.teardown(() => app.close())
  void app.register(seataClient, { servers: [server()], applicationId: 'early', trust: () => true })
  app.all('/', async () => 'done')
  t.regex((await app.inject({ ...POST, url: '/', headers: WITHHELD })).body, /set config.transaction/)
  t.is((await app.inject({ url: '/', headers: WITHHELD })).body, 'done')
  t.is((await app.inject({ ...POST, url: '/' })).body, 'done')
})

test('the refusal of a call that nobody has awaited is logged', async (t) => {
  const committed = Promise.withResolvers<void>()
  const bank = await startRoutes(t, { trust: () => committed.promise.then(() => true) })
  const url = `${await bank.listen()}/plain`
  const { app, logged } = await createService(t, server())
  await app.ready()
  const [call] = await app.seata.transaction({}, () => [fetch(url, POST)])
  committed.resolve()
  t.is((await call!).status, 400)
  t.regex(logged[0]!.msg, /a call that nobody awaited.*propagateTo/)
})

test('an iterator of headers reaches listed and unlisted origins', async (t) => {
  const callees = [await startCallee(t), await startCallee(t)]
  const seata = await startSeata(t, server(), { propagateTo: [callees[0]!.origin] })
  for (const { origin, requests } of callees) {
    await seata.transaction({}, () => request(origin, { headers: new Map([['tenant', 'a']]).entries() }))
    t.is(requests[0]!.headers.tenant, 'a')
  }
})
