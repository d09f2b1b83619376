// What callers, hooks and error handlers of a route see of each outcome.
import { PassThrough, Readable } from 'node:stream'
import test from 'ava'
import { NeedsOperator, type UpstreamAnswer } from '../../../../plugin/client/index.ts'
import { turns } from '../../../support/eventually.ts'
import { createService, HOUR_MS, sharedCoordinator, TRANSACTIONAL } from './service.ts'

const server = sharedCoordinator()
const failed = () => Promise.reject(new Error('declined'))

for (const hasErrorHandler of [false, true]) {
  test(`a stuck rollback is 500, ${hasErrorHandler ? 'even if the error handler says 503' : 'whatever the handler answers'}`, async (t) => {
    const { app } = await createService(t, server())
    const step = app.seata.step('stuck', {
      fence: false,
      run() {},
      compensate: () => Promise.reject(new NeedsOperator())
    })
    if (hasErrorHandler) app.setErrorHandler(({ code }: any, _, reply) => reply.code(503).send({ code }))
    app.get('/throws', TRANSACTIONAL, () => step().then(failed))
    app.get('/refuses', TRANSACTIONAL, (_, reply) => step().then(() => reply.code(402).send('no')))
    for (const url of ['/throws', '/refuses']) {
      const response = await app.inject(url)
      t.deepEqual([response.statusCode, response.json().code], [500, 'SEATA_NEEDS_OPERATOR'], url)
    }
  })
}

test('at the timeout, hooks see only the error, and are outside the transaction', async (t) => {
  const { app, expire } = await createService(t, server())
  const seen: unknown[] = []
  app.addHook('onSend', async (_, reply) => void seen.push(reply.statusCode, app.seata.current()))
  app.get('/', TRANSACTIONAL, () => new Promise(expire))
  t.is((await app.inject('/')).statusCode, 503)
  t.deepEqual(seen, [503, undefined])
})

test('onResponse hooks are outside the transaction after a commit, a rollback and a join', async (t) => {
  const { app, listen } = await createService(t, server(), { trust: () => true })
  let seen: PromiseWithResolvers<unknown>
  app.addHook('onResponse', async () => seen.resolve(app.seata.current()))
  app.get('/', TRANSACTIONAL, async () => 'done').get('/fails', TRANSACTIONAL, failed)
  const origin = await listen()
  for (const [path, headers] of [
    ['/', {}],
    ['/fails', {}],
    ['/', { TX_XID: 'a:1:2' }]
  ] as const) {
    seen = Promise.withResolvers()
    await fetch(origin + path, { headers })
    t.is(await seen.promise, undefined)
  }
})

test('a handler may answer from inside a nested transaction', async (t) => {
  const { app, work, fate } = await createService(t, server())
  app.get('/', TRANSACTIONAL, (_, reply) => app.seata.transaction({}, () => work().then(() => reply.send('done'))))
  t.deepEqual([(await app.inject('/')).body, await fate()], ['done', 'committed'])
})

const commitIf = ({ body }: UpstreamAnswer) => JSON.parse(body.toString())
const ASKING = { config: { transaction: { timeout: HOUR_MS, commitIf, bufferLimit: 10 } } }

for (const [title, payload, status, body, expected] of [
  ['an accepted text', () => 'true', 200, /^true$/, 'committed'],
  ['a refused buffer', () => Buffer.from('false'), 200, /^false$/, 'rolled back'],
  ['an accepted stream', () => Readable.from(['tr', 'ue']), 200, /^true$/, 'committed'],
  ['a refused Response', () => new Response('1', { status: 207 }), 207, /^1$/, 'rolled back'],
  ['a stream beyond the limit', () => Readable.from(['true'.padEnd(11)]), 500, /bufferLimit/, 'rolled back'],
  ['an answer for which it throws', () => '<html>', 500, /cannot be committed/, 'rolled back']
] as const) {
  test(`commitIf: ${title}`, async (t) => {
    const { app, work, fate } = await createService(t, server())
    app.get('/', ASKING, () => work().then<unknown>(payload))
    const response = await app.inject('/')
    t.deepEqual([response.statusCode, await fate()], [status, expected])
    t.regex(response.body, body)
  })
}

test('commitIf: a stream that never ends is given up at the timeout', async (t) => {
  const { app, expire } = await createService(t, server())
  const stream = new PassThrough()
  app.get('/', ASKING, async () => {
    void turns().then(expire)
    return stream
  })
  t.like((await app.inject('/')).json(), { statusCode: 503, code: 'SEATA_ROLLED_BACK' })
  t.true(stream.destroyed)
})

test('an error handler that follows http-errors keeps the cause of a rollback from the caller', async (t) => {
  const { app } = await createService(t, server())
  app.setErrorHandler(({ expose, message, status }: any, _, reply) =>
    reply.code(status).send(expose ? message : 'hidden')
  )
  app.get('/', TRANSACTIONAL, async ({ transaction }) => transaction.setRollbackOnly(new Error('a secret')))
  t.like(await app.inject('/'), { statusCode: 503, body: 'hidden' })
})

test('an answer in the middle of a nested transaction waits for its rest', async (t) => {
  const { app, work, fate } = await createService(t, server())
  app.get('/', TRANSACTIONAL, (_, reply) =>
    app.seata.transaction({}, async () => {
      await work()
      reply.send('done')
      await turns(50).then(failed)
    })
  )
  t.deepEqual([(await app.inject('/')).statusCode, await fate()], [503, 'rolled back'])
})
