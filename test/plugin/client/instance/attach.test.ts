// The client in an app: beside the coordinator plugin, in either order, and in scopes.
import test from 'ava'
import Fastify, { type FastifyInstance } from 'fastify'
import { attachClient } from '../../../../plugin/client/instance/attach.ts'
import seata from '../../../../plugin/index.ts'
import type { TestContext } from '../../../support/context.ts'
import { turns } from '../../../support/eventually.ts'
import { declareResource } from '../../../support/node-client.ts'

const COORDINATOR = { port: 0, kv: 'memory:' }

function newApp(t: TestContext): FastifyInstance {
  const app = Fastify({ pluginTimeout: 0 })
  t.teardown(() => app.close())
  return app
}

for (const first of ['client', 'coordinator']) {
  test(`the ${first} first: both share app.seata, and the client closes before the coordinator`, async (t) => {
    const app = newApp(t)
    if (first === 'coordinator') await app.register(seata, COORDINATOR)
    const stock = declareResource(attachClient(app, { closeTimeout: 60_000 }), 'stock')
    if (first === 'client') await app.register(seata, COORDINATOR)
    t.is(app.seata.address, null)
    await app.ready()
    t.true(app.seata.address!.port > 0)
    let closing: Promise<unknown> | undefined
    await app.seata.transaction({}, async () => {
      closing = app.close()
      await turns(50)
      await stock.register()
    })
    t.deepEqual(stock.calls, ['commit'])
    await closing
  })
}

test('each scope can have a client of its own', async (t) => {
  const app = newApp(t)
  await app.register(seata, COORDINATOR)
  const scopes: FastifyInstance[] = []
  for (const applicationId of ['a', 'b'])
    app.register(async (scope) => {
      attachClient(scope, { applicationId })
      scopes.push(scope)
    })
  await app.ready()
  t.false('transaction' in app.seata)
  t.is(scopes[0]!.seata.address, app.seata.address)
  t.is(await scopes[0]!.seata.transaction({}, scopes[1]!.seata.current), undefined)
})

test('without a coordinator it needs servers, and a second client in a scope is refused', async (t) => {
  const app = newApp(t)
  attachClient(app, { connectTimeout: 1 })
  await t.throwsAsync(
    app.seata.transaction({}, () => {}),
    { message: /the app is not ready yet/ }
  )
  t.throws(() => attachClient(app, {}), { any: true, code: 'FST_ERR_DEC_ALREADY_PRESENT' })
  await t.throwsAsync(async () => app.ready(), { code: 'SEATA_OPTION_INVALID', message: /^servers or registry/ })
})
