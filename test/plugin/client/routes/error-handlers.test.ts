// The error handler of a launcher works outside the failed transaction. That of a joined route stays inside.
import { Readable } from 'node:stream'
import from from '@fastify/reply-from'
import test, { type ExecutionContext } from 'ava'
import type { FastifyReply, FastifyRequest } from 'fastify'
import type { Propagation } from '../../../../plugin/client/index.ts'
import { turns } from '../../../support/eventually.ts'
import {
  createService,
  HOUR_MS,
  type Service,
  sharedCoordinator,
  startCallee,
  startSeata,
  TRANSACTIONAL,
  xidsIn
} from './service.ts'

const server = sharedCoordinator()
const POST = { method: 'POST', url: '/' } as const
const fail = () => Promise.reject(new Error('a passing fault'))

const FAILURES: Record<string, (reply: FastifyReply, service: Service) => unknown> = {
  'an error': fail,
  'an error that is sent': (reply) => reply.send(new Error('failed')),
  'a response that cannot be serialized': () => ({ id: 1n }),
  'the not-found handler': (reply) => reply.callNotFound(),
  'a timeout': (_, { expire }) => new Promise(expire)
}

for (const [title, failure] of Object.entries(FAILURES))
  test(`after ${title}, a second attempt waits for the rollback, and commits`, async (t) => {
    const service = await createService(t, server())
    const { app, work, fate, xids } = service
    let isUndone = false
    const take = app.seata.step('take', {
      fence: false,
      run() {},
      compensate: () => turns(20).then(() => (isUndone = true))
    })
    const again = () => app.seata.transaction({}, () => t.true(isUndone) && work())
    app.setErrorHandler(async (_, __, reply) => again().then(() => reply.code(202).send('queued')))
    app.setNotFoundHandler(async (_, reply) => again().then(() => reply.code(202).send('queued')))
    app.post('/', TRANSACTIONAL, async (_, reply) => take().then(() => failure(reply, service)))
    const { statusCode } = await app.inject(POST)
    // After a timeout, the handler still runs, so no success may leave. A 503 would invite a third attempt.
    t.deepEqual([statusCode, await fate(), xids.length], [title === 'a timeout' ? 500 : 202, 'committed', 1])
  })

test("the hooks of an error handler's response run outside too", async (t) => {
  const { app, work, fate } = await createService(t, server())
  app.setErrorHandler(async (_, __, reply) => reply.code(401).send('handled'))
  app.addHook('onSend', async () => void (await app.seata.transaction({}, work)))
  app.post('/', TRANSACTIONAL, () => work().then(fail))
  t.deepEqual([(await app.inject(POST)).statusCode, await fate(0), await fate(1)], [401, 'rolled back', 'committed'])
})

test('a second attempt does not join a transaction whose commit still waits for work', async (t) => {
  const { app, work, fate } = await createService(t, server())
  const handling = Promise.withResolvers<void>()
  const slow = app.seata.step('slow', { fence: false, run: () => handling.promise, compensate() {} })
  app.setErrorHandler((_, __, reply) => {
    setImmediate(handling.resolve)
    return app.seata.transaction({}, work).then(() => reply.code(202).send())
  })
  app.post('/', TRANSACTIONAL, async ({ transaction }) => {
    await work()
    void Promise.allSettled([slow(), transaction.commit()])
    throw new Error('failed')
  })
  t.deepEqual([(await app.inject(POST)).statusCode, await fate(0), await fate(1)], [202, 'rolled back', 'committed'])
})

test('a second attempt gets its own status, even if a bound `send` has sent the first response', async (t) => {
  const { app, work, fate } = await createService(t, server())
  let send: () => unknown
  app.addHook('onRequest', async (_, reply) => void (send = reply.send.bind(reply)))
  app.addHook('onSend', async (_, { statusCode }) => (statusCode === 200 ? fail() : undefined))
  app.setErrorHandler((_, __, reply) => app.seata.transaction({}, work).then(() => reply.code(202).send()))
  app.post('/', TRANSACTIONAL, () => work().then(() => send()))
  t.deepEqual([(await app.inject(POST)).statusCode, await fate(0), await fate(1)], [202, 'rolled back', 'committed'])
})

test('a second attempt with requiresNew or inject waits for the rollback too', async (t) => {
  const { app, work } = await createService(t, server())
  const events: string[] = []
  const compensate = () => turns(20).then(() => events.push('undone'))
  const take = app.seata.step('take', { fence: false, run() {}, compensate })
  const again = () => work().then(() => String(events.push('again')))
  const errorHandlers = {
    '/new': () => app.seata.transaction({ propagation: 'requiresNew' }, again),
    '/inject': async () => (await app.inject(POST)).body
  }
  app.post('/', TRANSACTIONAL, again)
  for (const [url, errorHandler] of Object.entries(errorHandlers))
    app.post(url, { ...TRANSACTIONAL, errorHandler }, () => take().then(fail))
  for (const url in errorHandlers) await app.inject({ ...POST, url })
  t.deepEqual(events, ['undone', 'again', 'undone', 'again'])
})

test('after a second attempt has committed, no 503 invites a third', async (t) => {
  const { app, work } = await createService(t, server())
  let again: () => Promise<unknown>
  app.setErrorHandler((_, __, reply) =>
    app.seata
      .transaction({}, again)
      .catch(String)
      .then(() => reply.code(503).send())
  )
  app.post('/', TRANSACTIONAL, async ({ transaction }) => transaction.setRollbackOnly())
  const statuses = []
  for (again of [work, fail]) statuses.push((await app.inject(POST)).statusCode)
  t.deepEqual(statuses, [500, 503])
})

test('after other work, the 503 stays only if the error handler has chosen it', async (t) => {
  const { origin } = await startCallee(t)
  const { app } = await createService(t, server(), { propagateTo: [origin] })
  let answer: (error: Error, reply: FastifyReply) => unknown
  app.setErrorHandler((error: Error, _, reply) => fetch(origin, POST).then(() => answer(error, reply)))
  app.post('/', TRANSACTIONAL, async ({ transaction }) => transaction.setRollbackOnly())
  const answers: (typeof answer)[] = [
    () => 'placed',
    (_, reply) => reply.code(503).send(),
    (error, reply) => reply.send(error)
  ]
  const statuses = []
  for (answer of answers) statuses.push((await app.inject(POST)).statusCode)
  t.deepEqual(statuses, [500, 503, 503])
})

test('an error after the commit gets no second attempt, unless the app has asked for that commit', async (t) => {
  const { app, work, xids } = await createService(t, server())
  app.setErrorHandler(() => app.seata.transaction({}, work).then(() => 'again', String))
  app.post('/', TRANSACTIONAL, () =>
    work().then(
      () =>
        new Readable({
          read() {
            this.destroy(new Error('gone'))
          }
        })
    )
  )
  app.post('/early', TRANSACTIONAL, ({ transaction }) => transaction.commit().then(fail))
  t.regex((await app.inject(POST)).body, /would commit again because .* is not rolled back/)
  t.is(xids.length, 1)
  t.is((await app.inject({ ...POST, url: '/early' })).body, 'again')
})

async function start(
  t: ExecutionContext,
  handle: (request: FastifyRequest, service: Service, urls: string[]) => unknown
) {
  const [listed, unlisted] = [await startCallee(t), await startCallee(t)]
  const service = await createService(t, server(), { propagateTo: [listed.origin] })
  service.app.setErrorHandler(async (_, request, reply) => {
    await handle(request, service, [listed.origin, unlisted.origin])
    return reply.code(401).send('handled')
  })
  service.app.post('/', TRANSACTIONAL, () => service.work().then(fail))
  t.is((await service.app.inject(POST)).body, 'handled')
  return { ...service, requests: [...listed.requests, ...unlisted.requests] }
}

test('the calls of an error handler carry no sign of the transaction, and its actions need a new one', async (t) => {
  const { requests, fate } = await start(t, async (_, { app, work }, urls) => {
    t.deepEqual(app.seata.headers(), {})
    await t.throwsAsync(work(), { code: 'SEATA_NO_TRANSACTION' })
    for (const url of urls.toReversed()) await fetch(url, POST)
  })
  for (const { headers } of requests) t.notRegex(Object.keys(headers).join(), /xid|seata/)
  t.deepEqual([requests.length, await fate()], [2, 'rolled back'])
})

test('an error handler can still commit after work that was never a part of the transaction', async (t) => {
  const { fate } = await start(t, async ({ transaction }, { app }, [listed, unlisted]) => {
    t.is(app.seata.current(), transaction)
    await fetch(unlisted!, POST)
    await app.seata.transaction({ propagation: 'notSupported' }, () => fetch(listed!, POST))
    await transaction.commit()
  })
  t.is(await fate(), 'committed')
})

test('after its first operation, an error handler cannot commit any more', async (t) => {
  const { fate } = await start(t, async ({ transaction }, _, [listed]) => {
    await fetch(listed!, POST)
    await t.throwsAsync(transaction.commit(), { code: 'SEATA_ROLLED_BACK' })
  })
  t.is(await fate(), 'rolled back')
})

test('a job that an error handler runs in the failed transaction does not commit alone', async (t) => {
  await start(t, async ({ transaction }, { app, work }) => {
    await app.seata.transaction({}, () => {})
    const job = () => app.seata.transaction({}, work)
    await t.throwsAsync(transaction.run(job), { code: 'SEATA_TRANSACTION_ENDED' })
  })
})

for (const [title, handler] of [
  ['throws', fail],
  ['is rollback-only', ({ transaction }: FastifyRequest) => transaction.setRollbackOnly()]
] as const)
  test(`if a joined route ${title}, nothing of its error handler commits alone`, async (t) => {
    const backend = await startCallee(t)
    const { app, work, xids, listen } = await createService(t, server(), { trust: () => true })
    await app.register(from, { base: backend.origin, destroyAgent: true })
    app.setErrorHandler(async (_, __, reply) => {
      await app.seata.transaction({}, work).catch(() => {})
      return reply.from('/')
    })
    app.post('/', TRANSACTIONAL, async (request) => handler(request))
    const origin = await listen()
    const seata = await startSeata(t, server(), { propagateTo: [origin] })
    const call = async ({ xid }: { xid: string }) => {
      t.is((await fetch(origin, POST)).status, 502)
      t.deepEqual(
        [xids.filter((one) => one !== xid), backend.requests.flatMap(({ headers }) => [xidsIn(headers)])],
        [[], []]
      )
    }
    await t.throwsAsync(seata.transaction({ timeout: HOUR_MS }, call), { code: 'SEATA_ROLLED_BACK' })
  })

test('after a timeout, the 503 stays only if the error handler has begun no other transaction', async (t) => {
  const { app, expire } = await createService(t, server())
  let propagation: Propagation
  app.setErrorHandler((_, __, reply) => app.seata.transaction({ propagation }, () => void reply.code(200).send()))
  app.post('/', TRANSACTIONAL, () => new Promise(expire))
  const statuses = []
  for (propagation of ['notSupported', 'requiresNew'] as const) statuses.push((await app.inject(POST)).statusCode)
  t.deepEqual(statuses, [503, 500])
})
