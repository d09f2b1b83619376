// After a write that no rollback undoes, nobody is invited to repeat the request.
import { once } from 'node:events'
import test from 'ava'
import { SeataError } from '../../../../plugin/client/index.ts'
import { createService, sharedCoordinator, startCallee, TRANSACTIONAL } from './service.ts'

const server = sharedCoordinator()
const TRUSTING = { trust: () => true }
const conflict = () => new SeataError('SEATA_LOCK_CONFLICT', 'a row is taken')
const call = async (url: string, method = 'POST') => (await fetch(url, { method })).text()

test('no failure answers 503 after an outside write, whoever has chosen that status', async (t) => {
  const { origin } = await startCallee(t)
  const { app } = await createService(t, server())
  const charge = ({ params }: any) => call(origin, params.method)
  app.post('/conflict/:method', TRANSACTIONAL, (request) => charge(request).then(() => Promise.reject(conflict())))
  app.post('/own/:method', TRANSACTIONAL, async (request, reply) => {
    await charge(request)
    return reply.code(503).header('retry-after', 9).send({})
  })
  app.post('/plain/:method', (request) =>
    app.seata.transaction({}, () => charge(request).then(() => Promise.reject(conflict())))
  )
  for (const route of ['conflict', 'own', 'plain'])
    for (const [method, status] of Object.entries({ GET: 503, POST: 500, DELETE: 500 })) {
      const answer = await app.inject().post(`/${route}/${method}`)
      const { statusCode = status } = answer.json()
      t.deepEqual(
        [answer.statusCode, statusCode, 'retry-after' in answer.headers],
        [status, status, status === 503],
        `${route} ${method}`
      )
    }
})

test('the outside write of any called service counts, also two hops away, and stays hidden from outsiders', async (t) => {
  const provider = await startCallee(t)
  const leaf = await createService(t, server(), TRUSTING)
  leaf.app.post('/:method', TRANSACTIONAL, ({ params }: any) => call(provider.origin, params.method))
  const leafOrigin = await leaf.listen()
  const middle = await createService(t, server(), { ...TRUSTING, propagateTo: [leafOrigin] })
  middle.app.post('/:method', TRANSACTIONAL, ({ url }) => call(leafOrigin + url))
  const origin = await middle.listen()
  const { app } = await createService(t, server(), { propagateTo: [origin] })
  app.post('/:methods', TRANSACTIONAL, async ({ params, transaction }: any) => {
    for (const method of params.methods.split(',')) {
      const { headers } = await fetch(`${origin}/${method}`, { method: 'POST' })
      t.false(headers.has('seata-outside-write'))
    }
    transaction.setRollbackOnly()
  })
  for (const [methods, status] of Object.entries({ 'GET,GET': 503, 'POST,GET': 500, 'GET,POST': 500 }))
    t.is((await app.inject().post(`/${methods}`)).statusCode, status, methods)
})

test('after a timeout, a handler may still refund its charge, and code that outlasts it is left alone', async (t) => {
  const { origin, requests } = await startCallee(t)
  const { app, expire } = await createService(t, server())
  const results: Promise<unknown>[] = []
  const gate = Promise.withResolvers<void>()
  app.post('/refund', TRANSACTIONAL, async (_, reply) => {
    await call(`${origin}/charge`)
    results.push(Promise.all([once(reply.raw, 'finish'), expire()]).then(() => call(`${origin}/refund`)))
    await results[0]
  })
  app.post('/timer', TRANSACTIONAL, async (_, reply) => {
    results.push(gate.promise.then(() => call(`${origin}/spans`)))
    await Promise.all([once(reply.raw, 'finish'), expire()])
  })
  t.is((await app.inject().post('/refund')).statusCode, 500)
  await results[0]
  t.is((await app.inject().post('/timer')).statusCode, 503)
  setImmediate(gate.resolve)
  await results[1]
  t.deepEqual(
    requests.map(({ url }) => url),
    ['/charge', '/refund', '/spans']
  )
})

test("after Fastify's handlerTimeout, the handler starts no outside write", async (t) => {
  const { origin, requests } = await startCallee(t)
  const { app } = await createService(t, server())
  const late = Promise.withResolvers<unknown>()
  app.post('/', TRANSACTIONAL, async (_, reply) => {
    reply.send(Object.assign(new Error('too slow'), { code: 'FST_ERR_HANDLER_TIMEOUT', statusCode: 503 }))
    await once(reply.raw, 'finish')
    await call(origin).then(late.resolve, ({ cause }) => late.resolve(cause.code))
  })
  t.is((await app.inject().post('/')).statusCode, 503)
  t.deepEqual([await late.promise, requests], ['SEATA_TRANSACTION_ENDED', []])
})

test("an error handler's write to an unlisted origin counts as its other work does", async (t) => {
  const { origin } = await startCallee(t)
  const { app } = await createService(t, server())
  app.setErrorHandler((_error, { params }: any) => call(origin, params.method))
  app.post('/:method', TRANSACTIONAL, async ({ transaction }) => transaction.setRollbackOnly())
  for (const [method, status] of Object.entries({ GET: 503, POST: 500 }))
    t.is((await app.inject().post(`/${method}`)).statusCode, status, method)
})
