// A route that does not join may not write for a trusted caller that is in a transaction.
import test, { type ExecutionContext } from 'ava'
import Fastify, { type FastifyInstance } from 'fastify'
import { banOn } from '../../../../plugin/client/databases/write-ban.ts'
import { addClient } from '../../../../plugin/client/routes/plugin.ts'
import { PATIENCE_MS } from '../../../support/eventually.ts'
import { createService, HOUR_MS, sharedCoordinator } from './service.ts'

const server = sharedCoordinator()
const XID = { tx_xid: '127.0.0.1:8091:1' }
const TRUSTED = { authorization: 'service' }
const trust = ({ headers }: any) => headers.authorization.startsWith('service')

/** Asks as a wrapped pool does. xa/read-cases.ts has the same with real pools. */
function writerInto(rows: string[]) {
  return async (row: string) => {
    const ban = banOn('INSERT INTO notes VALUES (1)', 'postgres')
    if (ban) throw ban.refuse()
    rows.push(row)
  }
}

async function start(t: ExecutionContext) {
  const service = await createService(t, server(), { trust })
  const { app, work } = service
  const rows: string[] = []
  const write = writerInto(rows)
  const hook = (name: string) => async () => write(name)
  const hooks = { onRequest: hook('before'), preHandler: hook('login'), onSend: hook('after') }
  app.get('/write', () => write('written').then(() => 'done'))
  app.get('/caught', () => write('written').then(String, () => 'done'))
  app.get('/hooks', hooks, (_, reply) => void reply.send('done'))
  app.get('/alone', { config: { transaction: false } }, () => write('written').then(() => 'done'))
  app.route({
    url: '/exempt',
    method: ['GET', 'POST'],
    config: { transaction: { methods: ['POST'] } },
    handler: () => write('written').then(() => 'done')
  })
  app.get('/with/:propagation', async ({ params: { propagation } }: any) => {
    await app.seata.transaction({ propagation }, (one) => (one ? work() : write('written')))
    return 'done'
  })
  app.get('/idle', () => app.seata.transaction({}, () => 'done'))
  const origin = await service.listen()
  async function get(path: string, headers: object, method = 'GET'): Promise<string> {
    const answer = await fetch(origin + path, { method, headers: { ...headers } })
    return `${answer.status} ${answer.headers.has('seata-rollback-only') ? 'forbids' : 'allows'} ${rows.splice(0)}`.trim()
  }
  return { ...service, get, origin, rows }
}

test("a trusted caller's read may not write, even if the handler catches the refusal", async (t) => {
  const { get, logged } = await start(t)
  for (const path of ['/write', '/caught', '/with/supports'])
    for (const sign of [XID, { 'seata-withheld': 'true' }])
      for (const method of ['GET', 'HEAD']) t.is(await get(path, { ...TRUSTED, ...sign }, method), '400 forbids', path)
  t.is(await get('/exempt', { ...TRUSTED, 'seata-withheld': 'true' }), '400 forbids')
  t.like(logged[0], { level: 40, route: 'GET /write' })
  t.regex(logged[0]!.msg, /has tried to write: set config.transaction/)
})

test("an outsider's header switches off no write, and neither does a request without a transaction", async (t) => {
  const { get } = await start(t)
  const outsider = { authorization: 'customer' }
  for (const path of ['/write', '/caught', '/exempt'])
    for (const headers of [TRUSTED, XID, { ...outsider, ...XID }, { ...outsider, 'seata-withheld': 'true' }])
      if (path !== '/exempt' || headers !== XID) t.is(await get(path, headers), '200 allows written', path)
})

test('hooks may write, and so may work that asks to run alone', async (t) => {
  const { get, fate } = await start(t)
  const headers = { ...TRUSTED, ...XID }
  t.is(await get('/hooks', headers), '200 allows before,login,after')
  for (const path of ['/alone', '/with/notSupported']) t.is(await get(path, headers), '200 allows written', path)
  for (const path of ['/with/requiresNew', '/idle']) t.is(await get(path, headers), '200 allows', path)
  t.is(await fate(), 'committed')
})

test('a transaction that the handler begins instead of joining may leave no work', async (t) => {
  const { get, fate } = await start(t)
  t.deepEqual([await get('/with/required', { ...TRUSTED, ...XID }), await fate(0)], ['400 forbids', 'rolled back'])
  t.deepEqual([await get('/with/required', TRUSTED), await fate(1)], ['200 allows', 'committed'])
})

test('the caller rolls back and warns, also after app.inject, and if it ignores the status', async (t) => {
  const { app, origin, rows } = await start(t)
  const caller = await createService(t, server(), { propagateTo: [origin] })
  await caller.app.ready()
  const calls = [() => fetch(`${origin}/caught`, { headers: TRUSTED }), () => app.inject('/caught')]
  for (const call of calls)
    await t.throwsAsync(
      caller.app.seata.transaction({ timeout: HOUR_MS }, async () => void (await call())),
      { code: 'SEATA_ROLLED_BACK', message: /has tried to write/ }
    )
  t.deepEqual(rows, [])
  t.regex(caller.logged[0]!.msg, /^a service has refused a call: .*has tried to write/)
})

test('a route that was declared before the plugin is guarded too', async (t) => {
  const app: FastifyInstance = Fastify({ pluginTimeout: PATIENCE_MS })
  t.teardown(() => app.close())
  const rows: string[] = []
  app.get('/', () => writerInto(rows)('written').then(() => 'done'))
  addClient(app, { servers: [server()], applicationId: 'early', connectTimeout: PATIENCE_MS, trust })
  const statusFor = async (authorization: string) =>
    (await app.inject({ url: '/', headers: { ...XID, authorization } })).statusCode
  t.deepEqual([await statusFor('service'), await statusFor('customer'), rows], [400, 200, ['written']])
})
