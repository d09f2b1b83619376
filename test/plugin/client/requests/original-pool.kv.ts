// A global transaction may not use the original of a wrapped pool, and every other caller may.
import { AsyncLocalStorage } from 'node:async_hooks'
import { tracingChannel } from 'node:diagnostics_channel'
import type { ExecutionContext } from 'ava'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { fenceSql, migrate, migrationSql } from '../../../../plugin/client/index.ts'
import { eventually } from '../../../support/eventually.ts'
import { startClient } from '../../../support/node-client.ts'
import { type AtDatabase, atTest, type Service } from '../at/harness.ts'
import { add, BROKEN, xaTest } from '../xa/harness.ts'
import { connect, countsOf, firstValue } from './pools.ts'

type Database = Pick<AtDatabase, 'sql' | 'dialect'>
type Done = (error: unknown, result?: any) => void

const REFUSED = { code: 'SEATA_STATEMENT_UNSUPPORTED', message: /original pool.*use the pool that (xa|at)\(\) returns/ }
const called = (call: (done: Done) => unknown) =>
  new Promise<any>((resolve, reject) => void call((error, result) => (error ? reject(error) : resolve(result))))
/** The form with callbacks. */
const coreOf = (one: any) => (one.getConnection ? one.pool : one.execute ? one.connection : one)
const take = (pool: any, done: Done) => (pool.connect ? pool.connect(done) : pool.pool.getConnection(done))
const entries = async ({ sql }: Database) => (await sql('SELECT id FROM entry ORDER BY id')).map(({ id }) => id)

/** The pool has two connections. */
function poolTest(title: string, run: (t: ExecutionContext, service: Service, database: Database) => Promise<void>) {
  xaTest(`XA: ${title}`, async (t, database) => run(t, await database.service({ size: 2 }), database))
  atTest(`AT: ${title}`, async (t, database) => {
    await database.migrate(`CREATE TABLE entry (id INT PRIMARY KEY); ${fenceSql(database.dialect)}`)
    await run(t, await database.service({ size: 2 }), database)
  })
}

async function assertRefused(t: ExecutionContext, { pool, commit }: Service, use: () => Promise<unknown>) {
  const catching = commit(async () => {
    await pool.query(add(1))
    await t.throwsAsync(use, REFUSED, `${use}`)
  })
  await t.throwsAsync(catching, { code: 'SEATA_ROLLED_BACK' })
}

poolTest('a transaction that uses the original pool is refused, and cannot commit', async (t, service, database) => {
  const { plain, api } = service
  const uses = [
    () => plain.query(add(2)),
    () => plain.query('SELECT 1'),
    () => called((done) => coreOf(plain).query(add(2), done)),
    () => connect(plain),
    () => called((done) => take(plain, done)),
    () => api.transaction({}, () => plain.query(add(2))),
    ...(database.dialect === 'mysql' ? [() => plain.execute(add(2))] : [])
  ]
  for (const use of uses) await assertRefused(t, service, use)
  await eventually(async () => (await entries(database)).length === 0, 'the rollbacks')
})

poolTest(
  'a connection that was taken before a transaction reads in it, and does not write',
  async (t, service, database) => {
    const { plain, pool, commit } = service
    const one = await connect(plain)
    const core = coreOf(one)
    const uses = [
      () => one.query(add(2)),
      () => one.query('CALL anything()'),
      () => one.query('EXECUTE anything'),
      database.dialect === 'mysql'
        ? async () => (await one.prepare(add(2))).execute([])
        : () => one.query(`DO $$ BEGIN ${add(2)}; END $$`),
      () => one.query(database.dialect === 'mysql' ? "LOAD DATA INFILE 'a' INTO TABLE entry" : 'COPY entry FROM STDIN'),
      () => called((done) => core.query({ sql: add(2), text: add(2) }, done)),
      () => called((done) => core.query('SELECT 1', () => core.query(add(2), done))),
      database.dialect === 'mysql' ? () => one.execute(add(2)) : async () => void one.query(new pg.Query(add(2)))
    ]
    try {
      for (const use of uses) await assertRefused(t, service, use)
      await commit(() => one.query('SELECT 1'))
      await one.query(add(3))
    } finally {
      one.release()
    }
    // The wrapped pool gets that connection next.
    await commit(() => pool.query(add(4)))
    await eventually(async () => `${await entries(database)}` === '3,4', 'the commit')
  }
)

atTest('a connection that was taken before its pool was wrapped does not write either', async (t, database) => {
  await database.migrate('CREATE TABLE entry (id INT PRIMARY KEY)')
  const { api } = await startClient(t, database.port)
  const plain =
    database.dialect === 'mysql' ? mysql.createPool(database.url) : new pg.Pool({ connectionString: database.url })
  const [one, idle] = [await connect(plain), await connect(plain)]
  idle.release()
  try {
    const pool: any = api.at(plain)
    await t.throwsAsync(
      api.transaction({}, () => one.query(add(1))),
      REFUSED
    )
    await api.transaction({}, () => pool.query(add(2)))
    t.deepEqual(await entries(database), [2])
  } finally {
    one.release()
    await plain.end()
  }
})

poolTest('a borrower that gives up after using the original pool costs no connection', async (t, service) => {
  const { plain, pool, commit } = service
  await t.throwsAsync(
    commit(() => connect(pool).then(() => plain.query('SELECT 1'))),
    REFUSED
  )
  await eventually(() => countsOf(plain).all === countsOf(plain).idle, 'the return of the connection')
})

poolTest('work beside, after and outside a transaction may use the original pool', async (t, service, database) => {
  const { api, plain, pool, commit } = service
  const run = async () => {
    await plain.query('SELECT 1')
    t.truthy(await called((done) => take(plain, (_, one) => [done(null, api.current()), one.release()])))
    const inner = api.transaction({ propagation: 'requiresNew' }, () => plain.query('SELECT 1'))
    await t.throwsAsync(inner, REFUSED)
  }
  const step = api.step('step', { fence: plain, effects: 'local', run, compensate: () => plain.query('SELECT 1') })
  await commit(async () => {
    await api.transaction({ propagation: 'notSupported' }, () => plain.query(add(1)))
    await migrationSql(plain, { mode: 'at' })
    await step()
  })
  await api.respectLocks(() => plain.query(add(2)))
  let later = AsyncLocalStorage.snapshot()
  const failing = commit(async () => {
    later = AsyncLocalStorage.snapshot()
    await pool.query(add(9))
    throw BROKEN
  })
  await t.throwsAsync(failing, { is: BROKEN })
  await later(() => plain.query(add(3)))
  await eventually(async () => `${await entries(database)}` === '1,2,3', 'the rollback')
})

poolTest("the callbacks of another caller are not taken for a transaction's", async (t, service, database) => {
  const { plain, pool, commit, transactions } = service
  const core = coreOf(plain)
  let id = 0
  /** A caller outside the transaction, whose second statement comes from a callback of the driver. */
  const chain = () =>
    transactions.outside(() => called((done) => core.query('SELECT 1', () => core.query(add(++id), done))))
  // With a subscriber, mysql2 wraps the callbacks that it queues.
  const [channel, subscriber] = [tracingChannel('mysql2:pool:connect'), { start() {} } as never]
  channel.subscribe(subscriber)
  t.teardown(() => channel.unsubscribe(subscriber))
  const holder = await connect(plain)
  for (const isClosing of [true, false])
    await commit(async () => {
      const one = await connect(pool)
      const waiting = chain()
      if (!isClosing) one.release()
      else if (one.destroy) one.destroy()
      else one.release(true)
      await waiting
      await chain()
    })
  // The transaction opens the socket itself.
  if (holder.destroy) holder.destroy()
  else holder.release(true)
  const other = await connect(plain)
  await commit(async () => {
    ;(await connect(pool)).release()
    await chain()
  }).finally(() => other.release())
  t.deepEqual(await entries(database), [1, 2, 3, 4, 5])
})

atTest(
  "a socket that replaces a transaction's broken one does not belong to that transaction",
  async (t, database) => {
    await database.migrate('CREATE TABLE entry (id INT PRIMARY KEY)')
    const { plain, pool, commit, transactions } = await database.service({ size: 1 })
    await commit(async () => {
      const one = await connect(pool)
      const waiting = transactions.outside(() =>
        called((done) => plain.query('SELECT 1', () => plain.query(add(1), done)))
      )
      await new Promise((ended) =>
        one
          .on('error', () => {})
          .once('end', ended)
          .connection.stream.destroy()
      )
      one.release()
      await waiting
    })
    t.deepEqual(await entries(database), [1])
  },
  'postgres'
)

poolTest('a listener of the pool may use it', async (t, { plain, pool, commit }) => {
  const results: Promise<string>[] = []
  await plain.query('SELECT 1')
  for (const event of ['acquire', 'release']) {
    await commit(async () => {
      coreOf(plain).once(event, () => results.push(firstValue(plain, 'SELECT 7')))
      ;(await connect(pool)).release()
      await eventually(() => results.length > 0, 'the event')
    })
    t.is(await results.pop(), '7')
  }
})

poolTest('closing the client gives the original pool its methods back', async (t, { plain, close }) => {
  await close()
  const core = coreOf(plain)
  for (const name of ['connect', 'getConnection', 'emit', '_pulseQueue', 'releaseConnection'])
    t.is(core[name], Object.getPrototypeOf(core)[name])
})

atTest(
  'a pool of pg with binary results is refused wherever it is given',
  async (t, { url, port }) => {
    const pool = new pg.Pool({ connectionString: url, binary: true } as pg.PoolConfig)
    const expected = { code: 'SEATA_OPTION_INVALID', message: /without the option binary/ }
    const { api, actions } = await startClient(t, port)
    const nothing = () => {}
    t.throws(() => api.xa(pool), expected)
    t.throws(() => api.at(pool), expected)
    t.throws(() => api.step('step', { fence: pool, effects: 'local', run: nothing, compensate: nothing }), expected)
    t.throws(() => api.afterCommit('mail', { outbox: pool, run: nothing }), expected)
    t.throws(() => actions.requestKeys(pool), expected)
    await t.throwsAsync(startClient(t, port, { pool }), expected)
    for (const mode of ['at', 'xa', 'tcc'] as const) await t.throwsAsync(migrate(pool, { mode }), expected)
    t.is(pool.totalCount, 0)
  },
  'postgres'
)
