// A joined request that fails keeps none of its work, whoever its caller is.
import { once } from 'node:events'
import { get } from 'node:http'
import { Readable } from 'node:stream'
import proxy from '@fastify/http-proxy'
import from from '@fastify/reply-from'
import test, { type ExecutionContext } from 'ava'
import type { FastifyReply } from 'fastify'
import { Agent, interceptors, MockAgent, request } from 'undici'
import { systemRuntime } from '../../../../tc-core/base/runtime.ts'
import { VETO } from '../../../../tc-core/wire/own-client.ts'
import { freePort } from '../../../support/ports.ts'
import { failed, startScripted } from '../scripted-server.ts'
import {
  createService,
  HOUR_MS,
  type Service,
  sharedCoordinator,
  startCallee,
  startSeata,
  TRANSACTIONAL
} from './service.ts'

const server = sharedCoordinator()
const TRUSTING = { trust: () => true }
const errorWith = (statusCode: number) => Object.assign(new Error('failed'), { statusCode })

/** Our client reads the answer's headers. A caller in Java sends only the XID, and reads only the status. */
const CALLERS = {
  ours: (origin: string) => fetch(origin, { method: 'POST' }),
  java: (origin: string, xid: string, { app }: Service) =>
    app.seata.transaction({ propagation: 'notSupported' }, () =>
      fetch(origin, { method: 'POST', headers: { TX_XID: xid } })
    )
}

/** An order that tolerates every failure of its call. Resolves with the call's status, and what the order was told. */
async function order(t: ExecutionContext, origin: string, caller: keyof typeof CALLERS, coordinator = server()) {
  const orders = await createService(t, coordinator, { propagateTo: [origin] })
  await orders.app.ready()
  const { seata } = orders.app
  let status = 0
  const call = async ({ xid }: { xid: string }) => {
    status = (await seata.mayFail(() => CALLERS[caller](origin, xid, orders))).status
  }
  const told = await seata.transaction({}, call).then(
    () => 'committed',
    ({ code }) => code
  )
  return [status, told]
}

const FAILURES: Record<string, [fail: (reply: FastifyReply, service: Service) => unknown, status: number]> = {
  'answers 409': [(reply) => reply.code(409).send('no'), 409],
  'throws 422': [() => Promise.reject(errorWith(422)), 422],
  'throws in a nested transaction': [
    (_, { app }) => app.seata.transaction({}, () => Promise.reject(errorWith(409))),
    409
  ],
  'calls the not-found handler': [(reply) => reply.callNotFound(), 404],
  throws: [() => Promise.reject(new Error('broken')), 500],
  'sends a stream that fails before its first byte': [
    () => new Readable({ construct: (done) => setImmediate(done, errorWith(404)) }),
    404
  ]
}

for (const caller of ['ours', 'java'] as const)
  for (const [title, [fail, status]] of Object.entries(FAILURES))
    test(`${caller}: a route that ${title} keeps its status, and forbids the commit only after work`, async (t) => {
      const service = await createService(t, server(), TRUSTING)
      let works = true
      service.app.post('/', TRANSACTIONAL, async (_, reply) => {
        if (works) await service.work()
        return fail(reply, service)
      })
      const origin = await service.listen()
      t.deepEqual(
        [await order(t, origin, caller), await service.fate()],
        [[status, 'SEATA_ROLLED_BACK'], 'rolled back']
      )
      works = false
      t.deepEqual(await order(t, origin, caller), [status, 'committed'])
    })

test('a refusal on the raw response cannot wait for the veto, so only our client gets its status', async (t) => {
  const service = await createService(t, server(), TRUSTING)
  service.app.post('/', TRANSACTIONAL, (_, { raw }) => void service.work().then(() => raw.writeHead(409).end()))
  const origin = await service.listen()
  t.deepEqual(await order(t, origin, 'ours'), [409, 'SEATA_ROLLED_BACK'])
  t.is((await order(t, origin, 'java'))[0], 500)
})

test('the function of join forbids the commit if it throws after work', async (t) => {
  const service = await createService(t, server())
  await service.app.ready()
  const { origin } = await startCallee(t, ({ headers }, response) => {
    const work = () => service.work().then(() => Promise.reject(new Error('no')))
    service.app.seata.join(String(headers.tx_xid), work).catch(() => response.writeHead(409).end())
  })
  t.deepEqual([await order(t, origin, 'java'), await service.fate()], [[409, 'SEATA_ROLLED_BACK'], 'rolled back'])
})

test('after setRollbackOnly, a refusal does not let the caller go on, even without work', async (t) => {
  const service = await createService(t, server(), TRUSTING)
  let status = 409
  service.app.post('/', TRANSACTIONAL, async (_, reply) => {
    await service.app.seata.transaction({}, (nested) => nested.setRollbackOnly()).catch(() => {})
    return reply.code(status).send()
  })
  const origin = await service.listen()
  for (const caller of ['ours', 'java'] as const)
    t.deepEqual(await order(t, origin, caller), [409, 'SEATA_ROLLED_BACK'])
  status = 200
  t.deepEqual(await order(t, origin, 'ours'), [500, 'committed'])
})

test('a step that has thrown is compensated, and its caller gets the 402 and goes on', async (t) => {
  const { app, listen } = await createService(t, server(), TRUSTING)
  const compensated = Promise.withResolvers<void>()
  const run = () => Promise.reject(new Error('declined'))
  const charge = app.seata.step('charge', { fence: false, run, compensate: () => compensated.resolve() })
  app.post('/', TRANSACTIONAL, (_, reply) => charge().catch(() => reply.code(402).send()))
  t.deepEqual(await order(t, await listen(), 'ours'), [402, 'committed'])
  await compensated.promise
})

const WAYS = {
  fetch: (url: string) => fetch(url),
  'node:http': async (url: string) => (await once(get(url), 'response'))[0].resume(),
  'reply.from': (url: string, reply: FastifyReply) =>
    new Promise<void>((end) =>
      reply.from(url, { method: 'GET', body: null, onResponse: () => end(), onError: () => end() })
    )
}

for (const [way, call] of Object.entries(WAYS))
  test(`${way}: a call counts as work unless it has certainly left none`, async (t) => {
    const back = await createService(t, server(), TRUSTING)
    back.app.get('/plain', async () => '')
    back.app.get('/reads', TRANSACTIONAL, async () => '')
    back.app.get('/alone', { config: { transaction: { propagation: 'requiresNew' } } }, () => back.work())
    back.app.get('/works', TRANSACTIONAL, async () => void (await back.work()))
    const [ours, down] = [await back.listen(), `http://127.0.0.1:${await freePort()}`]
    const { origin: other } = await startCallee(t, ({ url }, response) =>
      url === '/' ? response.end() : response.destroy()
    )
    const { app, listen } = await createService(t, server(), { ...TRUSTING, propagateTo: [ours, other, down] })
    await app.register(from, { destroyAgent: true })
    let url = ''
    app.post('/', TRANSACTIONAL, async (_, reply) => {
      await call(url, reply).catch(() => {})
      return reply.code(422).send()
    })
    const origin = await listen()
    for (url of [...['/plain', '/reads', '/alone', '/missing'].map((path) => ours + path), down])
      t.deepEqual(await order(t, origin, 'java'), [422, 'committed'], url)
    for (url of [`${ours}/works`, other, `${other}/lost`])
      t.deepEqual(await order(t, origin, 'java'), [422, 'SEATA_ROLLED_BACK'], url)
  })

test('work before a redirect counts, although the last answer has left none', async (t) => {
  const { origin: back } = await startCallee(t, ({ url }, response) =>
    response.writeHead(url === '/' ? 303 : 200, url === '/' ? { location: '/done' } : { 'seata-no-work': 'true' }).end()
  )
  const { app, listen } = await createService(t, server(), { ...TRUSTING, propagateTo: [back] })
  const dispatcher = new Agent().compose(interceptors.redirect({ maxRedirections: 1 }), app.seata.interceptor)
  app.post('/', TRANSACTIONAL, (_, reply) => request(back, { dispatcher }).then(() => reply.code(422).send()))
  t.deepEqual(await order(t, await listen(), 'ours'), [422, 'SEATA_ROLLED_BACK'])
})

test("a proxy that only passes the XID on does not vouch for its upstream's work", async (t) => {
  const { origin: upstream } = await startCallee(t)
  const gateway = await createService(t, server(), TRUSTING)
  await gateway.app.register(
    proxy,
    gateway.app.seata.proxied({ upstream, destroyAgent: true }, { commitIf: 'status', methods: ['POST'] })
  )
  const back = await gateway.listen()
  const { app, listen } = await createService(t, server(), { ...TRUSTING, propagateTo: [back] })
  app.post('/', TRANSACTIONAL, (_, reply) => fetch(back).then(() => reply.code(422).send()))
  t.deepEqual(await order(t, await listen(), 'ours'), [422, 'SEATA_ROLLED_BACK'])
})

test('a route without a transaction does not deny the work that it has joined by itself', async (t) => {
  const service = await createService(t, server())
  const alone = { config: { transaction: false } } as const
  service.app.post('/', alone, ({ body }) => service.app.seata.join(String(body), service.work).then(() => ''))
  const back = await service.listen()
  const { app, listen } = await createService(t, server(), { ...TRUSTING, propagateTo: [back] })
  app.post('/', TRANSACTIONAL, ({ transaction }, reply) =>
    fetch(back, { method: 'POST', body: transaction.xid }).then(() => reply.code(422).send())
  )
  t.deepEqual(await order(t, await listen(), 'ours'), [422, 'SEATA_ROLLED_BACK'])
})

test('a service that keeps its work after a failure, and says so, makes the transaction roll back', async (t) => {
  let status = 0
  const headers = { 'seata-has-worked': 'true', 'seata-no-work': 'true' }
  const { origin } = await startCallee(t, (_, response) => response.writeHead(status, headers).end())
  for (status of [401, 409, 500]) t.deepEqual(await order(t, origin, 'ours'), [status, 'SEATA_ROLLED_BACK'])
  status = 200
  t.deepEqual(await order(t, origin, 'ours'), [200, 'committed'])
  const { app, listen } = await createService(t, server(), { ...TRUSTING, propagateTo: [origin] })
  app.post('/', TRANSACTIONAL, (_, reply) => fetch(origin).then(() => reply.code(422).send()))
  t.deepEqual(await order(t, await listen(), 'ours'), [422, 'SEATA_ROLLED_BACK'])
})

test('the answer of a dispatcher without sockets can forbid the commit too', async (t) => {
  const origin = 'http://127.0.0.1:1'
  const seata = await startSeata(t, server(), { propagateTo: [origin] })
  const mock = new MockAgent()
  mock.disableNetConnect()
  mock
    .get(origin)
    .intercept({ path: '/' })
    .reply(409, '', { headers: { 'seata-rollback-only': 'true' } })
  const call = () => mock.compose(seata.interceptor).request({ origin, path: '/', method: 'GET' })
  await t.throwsAsync(seata.transaction({ timeout: HOUR_MS }, call), { message: /rollback-only/ })
})

test('with a server that takes no veto, the actions are cancelled, and only our client gets the 4xx', async (t) => {
  const java = await startScripted(t, systemRuntime)
  java.script.BranchReport = ({ branchId }) => (branchId === VETO.branchId ? failed('BranchTransactionNotExist') : {})
  const service = await createService(t, java.address, TRUSTING)
  service.app.post('/', TRANSACTIONAL, (_, reply) => service.work().then(() => reply.code(409).send()))
  const origin = await service.listen()
  t.deepEqual(await order(t, origin, 'ours', java.address), [409, 'SEATA_ROLLED_BACK'])
  t.is((await order(t, origin, 'java', java.address))[0], 500)
  const reports = java.named('BranchReport').map(({ applicationData }) => String(applicationData))
  t.is(reports.length, 4)
  t.regex(reports[2]!, /^HTTP 409 in service-\d+$/)
  t.regex(reports[3]!, /"failed":true/)
})

test('a success sends no report, and a refusal without work no veto', async (t) => {
  const scripted = await startScripted(t, systemRuntime)
  const service = await createService(t, scripted.address, TRUSTING)
  const statuses = [200, 404]
  service.app.post('/', TRANSACTIONAL, async (_, reply) => {
    if (reply.code(statuses.shift()!).statusCode === 200) await service.work()
  })
  const origin = await service.listen()
  for (const status of [200, 404]) t.deepEqual(await order(t, origin, 'ours', scripted.address), [status, 'committed'])
  t.deepEqual(scripted.named('BranchReport'), [])
})
