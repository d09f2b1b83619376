// `app.close()` with the coordinator and the client in one app.
import test from 'ava'
import Fastify from 'fastify'
import client from '../../../plugin/client/index.ts'
import seata from '../../../plugin/index.ts'
import { eventually } from '../../support/eventually.ts'

test('a request that has not begun its transaction yet commits, and both stop before the hooks of the app', async (t) => {
  const app = Fastify({ pluginTimeout: 0 })
  await app.register(seata, { port: 0, kv: 'memory:', routes: 'none' })
  await app.register(client, { nested: 'outside' })
  const order: string[] = []
  const [arrived, loggedIn] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const pay = app.seata.tcc('pay', {
    fence: false,
    prepare(_: number) {},
    commit: () => void order.push('commit'),
    rollback() {}
  })
  async function preHandler() {
    arrived.resolve()
    await loggedIn.promise
  }
  app.get('/', { config: { transaction: true }, preHandler }, () => pay(1).then(() => 'paid'))
  app.addHook('onClose', () => app.seata.transaction({}, () => {}).catch(({ code }) => void order.push(code)))
  const answer = fetch(await app.listen({ host: '127.0.0.1', port: 0 }))
  await arrived.promise
  const closed = app.close()
  await eventually(() => !app.server.listening)
  loggedIn.resolve()
  t.is(await (await answer).text(), 'paid')
  await closed
  t.deepEqual(order, ['commit', 'SEATA_CLIENT_CLOSED'])
})
