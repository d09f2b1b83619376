// The order of a start: first the ports, then the store.
import test from 'ava'
import Fastify from 'fastify'
import { configure } from '../../../plugin/config/config.ts'
import { mount } from '../../../plugin/server/coordinator.ts'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { connect } from '../../support/app.ts'
import { eventually } from '../../support/eventually.ts'

test('a request that arrives before the store is open is answered when it is', async (t) => {
  const app = Fastify({ forceCloseConnections: true })
  t.teardown(() => app.close())
  const coordinator = await mount(app, configure({ port: 0, routes: 'health', kv: 'memory:' }, 'plugin'))
  await app.ready()
  t.like((await app.inject('/health')).json(), { status: 'not_ok', reasons: ['the store is being opened'] })
  t.like(app.seata.health(), { ok: false, store: 'memory:', fragments: [] })
  const client = await connect(t, { port: app.seata.address!.port })
  await client.registerTM()
  const begun = client.begin()
  await eventually(() => app.seata.health().parked === 1)
  await coordinator.open()
  await coordinator.start()
  t.is((await client.commit((await begun).xid)).globalStatus, GlobalStatus.Committed)
  t.is((await app.inject('/health')).body, '"ok"')
})

test.serial('an app that is closed while it starts does not start the coordinator afterwards', async (t) => {
  const app = Fastify()
  const coordinator = await mount(app, configure({ port: 0, routes: 'health', kv: 'memory:' }, 'plugin'))
  await coordinator.open()
  await app.close()
  const timers = () => process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout').length
  const before = timers()
  await coordinator.start()
  t.is(timers(), before, 'a timer would keep the process alive')
})
