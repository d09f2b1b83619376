// Pins how many flushes the buyer of an order waits for, one after another.
import { mock } from 'node:test'
import test from 'ava'
import pg from 'pg'
import { Servers } from '../../../../plugin/client/connection/servers.ts'
import { BranchReport } from '../../../../tc-core/wire/messages/index.ts'
import { startApp } from '../../../support/app.ts'
import { eventually } from '../../../support/eventually.ts'
import { SqlServer } from '../../../support/sql-server.ts'
import { startCheckout, startSagas } from './checkout.ts'

/** Statements that wait for a flush, in the order of the steps. A `request` waits for one in the coordinator's store. */
const TUTORIAL = [
  ['request'], // begin
  ['request'], // register the key
  ['INSERT INTO seata.idempotency'],
  ['request'], // register the stock's branch
  ['PREPARE TRANSACTION'],
  ['request', 'request'], // register the order's branch and the payment
  ['INSERT INTO seata.tcc_fence_log'],
  ['UPDATE seata.tcc_fence_log', 'request'], // register the message
  ['PREPARE TRANSACTION', 'UPDATE seata.idempotency'],
  ['request'], // commit
  ['COMMIT PREPARED', 'COMMIT PREPARED'],
  ['UPDATE seata.idempotency']
]
const LOCAL = [['request'], ['COMMIT']]
const [ROW, SUCCESS] = ['INSERT INTO seata.tcc_fence_log', 'UPDATE seata.tcc_fence_log']
const STEPS = {
  tutorial: TUTORIAL,
  // The same without the stock.
  checkout: TUTORIAL.toSpliced(3, 2).with(-2, ['COMMIT PREPARED']),
  local: [['request'], ...LOCAL, ...LOCAL, ...LOCAL, ['request']],
  external: [
    ['request'],
    ['request'],
    [ROW],
    [SUCCESS, 'request'],
    [ROW],
    [SUCCESS, 'request'],
    [ROW],
    [SUCCESS],
    ['request']
  ],
  actions: [['request'], ...LOCAL, ...LOCAL, ...LOCAL, ['request'], ['COMMIT'], ['COMMIT'], ['COMMIT']]
}
const END = /PREPARE TRANSACTION|COMMIT( PREPARED)?\b/
const WRITE = /(INSERT INTO|UPDATE|DELETE FROM) [\w.]+/

for (const [name, steps] of Object.entries(STEPS))
  test.serial(
    `the order ${name} ends after ${steps.length} steps, if the flushes of each step may only run together`,
    async (t) => {
      const server = await SqlServer.launch('PostgreSQL', { settings: ['-F', '--max-prepared-transactions=10'] })
      t.teardown(server.stop)
      const { app, port } = await startApp(t)
      // Periodic work would add its own statements.
      const timers = mock.method(globalThis, 'setInterval', () => ({ unref: () => ({}) }))
      const order = await (name === 'tutorial'
        ? startCheckout(t, server, { mode: 'xa', port })
        : startSagas(t, server, port, name))
      timers.mock.restore()
      t.is(await order(1), 200)
      await eventually(async () => (await app.inject('/api/v1/transactions')).json().items.length === 0, 'phase two')

      const held: { name: string; run(): void }[] = []
      const hold = (name: string) => new Promise<void>((run) => held.push({ name, run }))
      const release = () => held.splice(0).map(({ run }) => run())
      // Nobody may wait for a report, so reports leave only after the response.
      const end = Promise.withResolvers<void>()
      t.teardown(() => void [mock.restoreAll(), release(), end.resolve()])
      const [{ query }, { request }] = [pg.Client.prototype, Servers.prototype]
      const inTransaction = new Set<unknown>()
      mock.method(pg.Client.prototype, 'query', function (this: unknown, ...args: any[]) {
        const sql = args[0].text ?? args[0]
        if (sql.startsWith('BEGIN')) inTransaction.add(this)
        const isFlushed = !inTransaction.has(this) && !sql.includes("'synchronous_commit', 'off'")
        const flush = END.exec(sql) ?? (isFlushed && WRITE.exec(sql))
        if (!flush) return Reflect.apply(query, this, args)
        inTransaction.delete(this)
        return hold(flush[0]).then(() => Reflect.apply(query, this, args))
      })
      mock.method(Servers.prototype, 'request', function (this: unknown, ...args: any[]) {
        const isReport = args[0].type === BranchReport.code && args[0].isInBackground
        return (isReport ? end.promise : hold('request')).then(() => Reflect.apply(request, this, args))
      })

      let status = 0
      void order(2).then((answered) => (status = answered))
      for (const step of steps) {
        await eventually(() => held.length >= step.length, step.join(' beside '))
        t.deepEqual(held.map(({ name }) => name).sort(), step)
        t.is(status, 0)
        release()
      }
      await eventually(() => status !== 0, 'the response')
      t.is(status, 200)
    }
  )
