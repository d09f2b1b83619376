// The client in an app with the coordinator plugin.
import test from 'ava'
import Fastify from 'fastify'
import { attachClient } from '../../../plugin/client/instance/attach.ts'
import seata from '../../../plugin/index.ts'
import { startApp } from '../../support/app.ts'
import { declareResource, startClient } from '../../support/node-client.ts'

test('a client commits and rolls back its branches', async (t) => {
  const { port } = await startApp(t)
  const c = await startClient(t, port)
  const r = declareResource(c, 'stock')
  await c.api.transaction({}, () => r.register('a'))
  await t.throwsAsync(
    c.api.transaction({}, async () => {
      await r.register('b')
      throw new Error('no')
    }),
    { message: 'no' }
  )
  t.deepEqual(r.calls, ['commit a', 'rollback b'])
})
test('beside the coordinator it needs no address', async (t) => {
  const app = Fastify()
  const c = attachClient(app, {})
  const r = declareResource(c, 'stock')
  await app.register(seata, { port: 0, kv: 'memory:' })
  await app.ready()
  await app.seata.transaction({}, () => r.register('a'))
  t.deepEqual(r.calls, ['commit a'])
  t.truthy(app.seata.health())
  await app.close()
})
