// In-memory queues: `transaction.run`, and the warning of work that outlasts its request.
import { once } from 'node:events'
import { get } from 'node:http'
import test from 'ava'
import type { FastifyRequest } from 'fastify'
import { createService, sharedCoordinator, startCallee, TRANSACTIONAL } from '../routes/service.ts'

const server = sharedCoordinator()

test('run gives a job its own transaction, whoever starts it, and decides nothing', async (t) => {
  const { app, work, xids, fate, logged } = await createService(t, server())
  await app.ready()
  const { seata } = app
  const failure = new Error('broken')
  // Like the query of an ORM, it starts only when it is awaited.
  // biome-ignore lint/suspicious/noThenProperty: see above
  const lazy: PromiseLike<unknown> = { then: (resolve, reject) => work().then(resolve, reject) }
  await seata.transaction({}, async (owner) => {
    const other = seata.transaction({ propagation: 'requiresNew' }, async () => {
      await owner.run(() => lazy)
      await owner.run(() => Promise.reject(failure))
    })
    await t.throwsAsync(other, { is: failure })
    await t.throwsAsync(owner.run(lazy as never), { code: 'SEATA_OPTION_INVALID' })
    t.deepEqual([xids, await owner.run(() => 7)], [[owner.xid], 7])
  })
  t.deepEqual([await fate(), logged], ['committed', []])
})

test('each route whose work outlasts its request is warned of once, unless that is deliberate', async (t) => {
  const [{ origin }, outsider] = [await startCallee(t), await startCallee(t)]
  const { app, work, logged } = await createService(t, server(), { propagateTo: [origin] })
  const { seata } = app
  let answered = Promise.withResolvers<void>()
  let background: Promise<unknown> | undefined
  const later = (job: () => unknown) => void (background = answered.promise.then(job).catch(() => {}))
  const warned = {
    unawaited: () => void work(),
    fetch: () => later(() => fetch(origin)),
    http: () => later(() => once(get(origin, { agent: false }), 'response')),
    action: () => later(work),
    transaction: () => later(() => seata.transaction({}, () => {})),
    nested: () => seata.transaction({}, () => later(work))
  }
  const silent = {
    awaited: () => seata.transaction({}, () => void work()).then(() => fetch(origin)),
    unlisted: () => later(() => fetch(outsider.origin)),
    marked: () => later(() => seata.transaction({ propagation: 'notSupported' }, () => fetch(origin))),
    independent: () => later(() => seata.transaction({ propagation: 'requiresNew' }, work)),
    committed: ({ transaction }: FastifyRequest) => transaction.commit().then(() => fetch(origin)),
    failed: () => Promise.all([later(work), Promise.reject(new Error('broken'))])
  }
  const routes = Object.entries({ ...warned, ...silent })
  for (const [name, handle] of routes)
    app.get(`/${name}`, TRANSACTIONAL, async (request) => void (await handle(request)))
  for (const [name] of [...routes, ...routes]) {
    answered = Promise.withResolvers()
    t.is((await app.inject(`/${name}`)).statusCode, name === 'failed' ? 500 : 200, name)
    answered.resolve()
    await background
  }
  t.deepEqual(
    logged.flatMap(({ msg }) => /GET \/(\w+) .*queue.*transaction\.run.*notSupported/.exec(msg)?.[1] ?? []),
    Object.keys(warned)
  )
})
