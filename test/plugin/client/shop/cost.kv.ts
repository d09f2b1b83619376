// Pins what one order asks of its databases and of the coordinator, in both phases.
import { mock } from 'node:test'
import pg from 'pg'
import { Servers } from '../../../../plugin/client/connection/servers.ts'
import { startApp } from '../../../support/app.ts'
import { eventually } from '../../../support/eventually.ts'
import { longUnless } from '../../../support/long-test.ts'
import { SqlServer } from '../../../support/sql-server.ts'
import { startCheckout } from './checkout.ts'

/** The buyer also waits for one flush of the coordinator's store for each request. */
const COSTS = {
  at: { roundTrips: 28, flushes: 8, requests: 8 },
  xa: { roundTrips: 19, flushes: 10, requests: 9 }
}

for (const mode of ['at', 'xa'] as const)
  longUnless(mode === 'xa')(`the cost of an order with ${mode}`, async (t) => {
    const server = await SqlServer.launch('PostgreSQL', {
      settings: ['-F', '--autovacuum=off', '--max-prepared-transactions=10']
    })
    t.teardown(server.stop)
    t.teardown(() => mock.restoreAll())
    const { app, port } = await startApp(t)
    // Periodic work would add its own statements.
    const timers = mock.method(globalThis, 'setInterval', () => ({ unref: () => ({}) }))
    const order = await startCheckout(t, server, { mode, port })
    timers.mock.restore()
    const [queries, requests] = [
      mock.method(pg.Client.prototype, 'query').mock,
      mock.method(Servers.prototype, 'request').mock
    ]
    const sent = (pattern: RegExp) => queries.calls.filter(({ arguments: [one] }: any) => pattern.test(one.text ?? one))
    const nextId = async () => Number((await server.sql('SELECT pg_snapshot_xmax(pg_current_snapshot()) AS id'))[0].id)

    async function count() {
      const firstId = await nextId()
      for (const one of [queries, requests]) one.resetCalls()
      t.is(await order(1), 200)
      await eventually(
        async () =>
          (await app.inject('/api/v1/transactions')).json().items.length === 0 && sent(/SET due = NULL/).length > 0,
        'phase two'
      )
      await Promise.all(queries.calls.map(({ result }) => result))
      // The first statement of a new connection does not count.
      const roundTrips = sent(/^(?!SELECT 1$)/).length
      // Each transaction that writes takes an id and a flush. An XA branch takes a second flush.
      const ids = (await nextId()) - firstId
      const flushes = ids + sent(/COMMIT PREPARED/).length - sent(/'synchronous_commit', 'off'/).length
      return { roundTrips, flushes, requests: requests.callCount() }
    }
    // The first order reads the schema.
    await count()
    t.deepEqual(await count(), COSTS[mode])
  })
