// `transaction.refuse`, for frameworks that answer an error with a success, and the proxy's demand for `commitIf`.
import proxy from '@fastify/http-proxy'
import test from 'ava'
import { createService, HOUR_MS, sharedCoordinator, startCallee, startSeata, TRANSACTIONAL } from './service.ts'

const server = sharedCoordinator()

async function startShop(t: Parameters<typeof createService>[0]) {
  const service = await createService(t, server(), { trust: () => true })
  const { app, work } = service
  app.post('/:status/:way', TRANSACTIONAL, async ({ params, transaction }: any, reply) => {
    if (params.way !== 'idle') await work()
    if (params.way === 'nested') await app.seata.transaction({}, (inner) => inner.refuse('sold out'))
    else if (params.way !== 'good') transaction.refuse(params.way === 'bare' ? undefined : new Error('sold out'))
    return reply.code(Number(params.status)).send('the own answer')
  })
  return service
}

test("a refusal rolls the route back, and the caller gets the app's own answer", async (t) => {
  const { app, fate, xids } = await startShop(t)
  for (const status of [200, 302, 409])
    for (const way of ['error', 'bare', 'nested', 'good']) {
      const { statusCode, body } = await app.inject().post(`/${status}/${way}`)
      const expected = way === 'good' && status < 400 ? 'committed' : 'rolled back'
      t.deepEqual([statusCode, body, await fate(xids.length - 1)], [status, 'the own answer', expected], way)
    }
})

test('a joined route that refuses keeps its answer, and forbids the commit if it has left work', async (t) => {
  const { listen, fate } = await startShop(t)
  const origin = await listen()
  const seata = await startSeata(t, server(), { propagateTo: [origin] })
  const statuses: number[] = []
  const order = (way: string, hasClient: boolean) =>
    seata.transaction({ timeout: HOUR_MS }, async ({ xid }) => {
      const call = async () =>
        statuses.push((await fetch(`${origin}/200/${way}`, { method: 'POST', headers: { tx_xid: xid } })).status)
      await (hasClient ? call() : seata.transaction({ propagation: 'notSupported' }, call))
    })
  for (const [index, hasClient] of [true, false].entries()) {
    await order('idle', hasClient)
    await t.throwsAsync(order('error', hasClient), { code: 'SEATA_ROLLED_BACK' })
    t.is(await fate(index), 'rolled back')
  }
  t.deepEqual(statuses, [200, 200, 200, 200])
})

test('outside a route, a refusal makes the transaction roll back', async (t) => {
  const seata = await startSeata(t, server())
  const cause = new Error('sold out')
  t.like(await t.throwsAsync(seata.transaction({}, (one) => one.refuse(cause))), { code: 'SEATA_ROLLED_BACK', cause })
})

test('a proxy does not start until it is told what a success is, however it got its transaction', async (t) => {
  const { origin: upstream } = await startCallee(t)
  const demand = { code: 'SEATA_OPTION_INVALID', message: /^commitIf must be set for a transactional proxy/ }
  const { app } = await createService(t, server())
  for (const transaction of [undefined, {}, { methods: ['POST'] }])
    t.throws(() => app.seata.proxied({ upstream }, transaction as never), demand)
  app.register(proxy, { upstream, config: { transaction: true } })
  await t.throwsAsync(async () => void (await app.ready()), demand)
})
