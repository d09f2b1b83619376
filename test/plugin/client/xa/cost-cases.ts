// Pins what an order over three services asks of the databases and of the coordinator, until its buyer has the answer.
import { mock } from 'node:test'
import mysql from 'mysql2'
import pg from 'pg'
import { add, recordOnlyWhenAwaited, xaTest } from './harness.ts'

/**
 * The buyer waits for one flush for each record and each prepare, and for one more while the three branches commit side
 * by side. That makes 8 flushes in series on PostgreSQL. Of the statements, 6 are the application's writes.
 */
const COSTS = {
  postgres: { records: 4, prepares: 3, roundTrips: 15, statements: 27 },
  mysql: { records: 5, prepares: 3, roundTrips: 33, statements: 33 }
}
/** Two of the services then ask the database whether an earlier call has written. PostgreSQL does that in passing. */
const ROUND_TRIPS_WITHOUT_OUR_HEADERS = { postgres: 15, mysql: 37 }

xaTest('the cost of an order over three services', async (t, { service, dialect }) => {
  // Periodic work would add its own statements.
  const timers = mock.method(globalThis, 'setInterval', () => ({ unref: () => ({}) }))
  const services = [await service(), await service({ resourceId: 'b' }), await service({ resourceId: 'c' })]
  timers.mock.restore()
  let id = 0
  const write = (one: any) => one.query(add(++id)).then(() => one.query(add(++id)))
  const order = (isCallerOurs = true) =>
    services[0]!.api.transaction({}, async ({ xid }) => {
      await services[0]!.local(write)
      for (const { api, local } of services.slice(1))
        await api.join(xid, (joined: any) => {
          joined.writers.noteCaller(undefined, isCallerOurs)
          return local(write)
        })
    })
  // The first order opens the connections.
  await order()

  const records = recordOnlyWhenAwaited(t)
  const driver = dialect === 'postgres' ? pg.Client.prototype : Object.getPrototypeOf(mysql.Connection.prototype)
  const queries = mock.method(driver, 'query').mock
  t.teardown(() => queries.restore())
  await order()
  const texts: string[] = queries.calls.map(({ arguments: [one] }: any) => one.text ?? one.sql ?? one)
  const statements = texts.flatMap((text) => text.split('; '))
  const prepares = statements.filter((text) => /^(XA )?PREPARE /.test(text)).length
  t.deepEqual({ records: records(), prepares, roundTrips: texts.length, statements: statements.length }, COSTS[dialect])
  await order(false)
  queries.resetCalls()
  await order(false)
  t.is(queries.callCount(), ROUND_TRIPS_WITHOUT_OUR_HEADERS[dialect])
})
