// Reads that a local transaction awaits from the pool, in a table that it has written.
import { AsyncLocalStorage } from 'node:async_hooks'
import { once } from 'node:events'
import type { ExecutionContext } from 'ava'
import { eventually } from '../../../support/eventually.ts'
import { countsOf } from '../requests/pools.ts'
import { add, BROKEN, rowsOf, take, xaTest } from './harness.ts'

const UNSUPPORTED = { code: 'SEATA_STATEMENT_UNSUPPORTED' }
const SUM = 'SELECT SUM(free) AS free FROM stock'
const freeIn = async (result: Promise<unknown>) => Number(rowsOf(await result)[0].free)

xaTest('such a read sees no uncommitted row, even while waiters for that row fill the pools', async (t, database) => {
  const { pool, api, commit, local } = await database.service({ size: 1 })
  const plainWrite = () => api.transaction({ propagation: 'notSupported' }, () => pool.query(take(1)))
  const outside = AsyncLocalStorage.snapshot()
  const waiters: Promise<unknown>[] = []
  await commit(() =>
    local(async (one) => {
      await one.query(take(1))
      waiters.push(plainWrite(), plainWrite(), ...[1, 2].map(() => outside(() => pool.query(take(1)))))
      await database.blocked(4)
      // More often than there are connections for it.
      for (let round = 0; round < 3; round++) {
        t.is(await freeIn(pool.query(SUM)), 20)
        await t.throwsAsync(pool.query('SELECT (SELECT id FROM stock)'), { message: /more than (one|1) row/ })
      }
    })
  )
  await Promise.all(waiters)
  t.deepEqual(await database.stock(), [5, 10])
})

xaTest("such a read never misses the request's earlier writes", async (t, { service, stock }) => {
  const { pool, commit, local } = await service({ lockTimeout: 200 })
  const read = (sql: string) =>
    commit(async () => {
      await pool.query(take(2))
      await local((one) => one.query(take(1)).then(async () => t.is(await freeIn(pool.query(sql)), 9)))
    })
  await t.throwsAsync(read(SUM), { ...UNSUPPORTED, message: /earlier writes.*send it inside/ })
  await read(`${SUM} WHERE id = 2`)
  t.deepEqual(await stock(), [9, 9])
})

/** Gives a function that writes, and then reads the table `tag` beside a local transaction. */
async function tagReader(t: ExecutionContext, database: any) {
  const { pool, commit, local } = await database.service({ lockTimeout: 200 })
  return (...write: unknown[]) =>
    commit(async () => {
      await pool.query(...write)
      await local(async (one: any) => {
        await one.query('INSERT INTO tag VALUES (NULL)')
        t.is(await freeIn(pool.query('SELECT MAX(item) AS free FROM tag')), 1)
      })
    })
}
const MISSES_WRITES = { ...UNSUPPORTED, message: /earlier writes/ }

xaTest('nor a cascading change of a key, while other changes of the parent cause no wait', async (t, database) => {
  await database.sql(`CREATE TABLE shelf (id INT PRIMARY KEY, item INT UNIQUE,
      FOREIGN KEY (item) REFERENCES stock (id) ON UPDATE CASCADE);
    CREATE TABLE tag (item INT, FOREIGN KEY (item) REFERENCES shelf (item) ON UPDATE CASCADE);
    INSERT INTO shelf VALUES (1, 1); INSERT INTO tag VALUES (1)`)
  const readAfter = await tagReader(t, database)
  await readAfter('UPDATE stock SET free = GREATEST(free, id) WHERE stock.id = 1')
  await t.throwsAsync(readAfter('UPDATE stock SET free = (1), id = 7 WHERE id = 1'), MISSES_WRITES)
  if (database.dialect !== 'mysql') return
  await t.throwsAsync(readAfter('UPDATE stock SET ? WHERE id = ?', [{ id: 7 }, 1]), MISSES_WRITES)
  const named = { sql: 'UPDATE stock SET free = :free WHERE id = :id', namedPlaceholders: true }
  await readAfter(named, { free: 5, id: 1 })
  await t.throwsAsync(readAfter({ ...named, sql: 'UPDATE stock SET :row LIMIT 1' }, { row: { id: 7 } }), MISSES_WRITES)
})

xaTest('nor the cascade of a generated key', async (t, database) => {
  await database.sql(`CREATE TABLE shelf (id INT PRIMARY KEY, place INT,
      item INT GENERATED ALWAYS AS (place + 1) STORED UNIQUE);
    CREATE TABLE tag (item INT, FOREIGN KEY (item) REFERENCES shelf (item) ON UPDATE CASCADE);
    INSERT INTO shelf (id, place) VALUES (1, 0); INSERT INTO tag VALUES (1)`)
  const readAfter = await tagReader(t, database)
  await t.throwsAsync(readAfter('UPDATE shelf SET place = 6'), MISSES_WRITES)
})

xaTest('such a read finds an old row by its key after earlier inserts, and misses no new one', async (t, database) => {
  const { pool, commit, local } = await database.service({ lockTimeout: 200 })
  const saveTwice = (id: number) =>
    commit(async () => {
      await local((one) => one.query('INSERT INTO stock VALUES (3, 3)'))
      await local(async (one) => {
        await one.query('INSERT INTO stock VALUES (4, 4)')
        t.is(await freeIn(pool.query(`SELECT free FROM stock WHERE id = ${id}`)), 10)
      })
    })
  await t.throwsAsync(saveTwice(3), { ...UNSUPPORTED, message: /earlier writes/ })
  await saveTwice(1)
  t.deepEqual(await database.stock(), [10, 10, 3, 4])
})

xaTest("such a read never gets past a tenant's setting", async (t, { service, dialect }) => {
  const { pool, commit, local, onConnection } = await service({ lockTimeout: 200 })
  const [set, reset, tenant] =
    dialect === 'mysql'
      ? ['SET @tenant = 2', 'SET @tenant = NULL', '@tenant']
      : ["SET app.tenant = '2'", 'RESET app.tenant', "nullif(current_setting('app.tenant', true), '')::int"]
  const read = (on: any) => freeIn(on.query(`${SUM} WHERE id = COALESCE(${tenant}, id)`))
  const beside = (on: any) => local((one) => one.query(take(1)).then(async () => t.is(await read(on), 20)))
  for (const request of [
    () => commit(() => onConnection((own) => own.query(set).then(() => beside(own)))),
    () => commit(() => pool.query(set).then(() => beside(pool))),
    // A second connection may still have the tenant of another request.
    () => commit(() => onConnection((own) => own.query(reset).then(() => beside(own)))),
    () => onConnection((own) => own.query(set).then(() => commit(() => own.query(add(1)).then(() => beside(own)))))
  ])
    await t.throwsAsync(request, { ...UNSUPPORTED, message: /needs the request's session/ })
  await commit(async () => [await pool.query(set), await pool.query(reset), await beside(pool)])
})

xaTest('nor past the setting of a connection that was taken while the pool was full', async (t, database) => {
  const { pool, commit, local, onConnection } = await database.service({ size: 1, lockTimeout: 200 })
  const outside = AsyncLocalStorage.snapshot()
  const request = async (own: any) => {
    await own.query(database.dialect === 'mysql' ? 'SET @tenant = 2' : "SET app.tenant = '2'")
    const tenant = database.dialect === 'mysql' ? '@tenant' : "current_setting('app.tenant', true)::int"
    await commit(async () => {
      await own.query(add(2))
      await local((one) => one.query(take(1)).then(() => own.query(`${SUM} WHERE id = COALESCE(${tenant}, id)`)))
    })
  }
  await commit(async () => {
    await pool.query(add(1))
    await t.throwsAsync(outside(onConnection, request), { ...UNSUPPORTED, message: /needs the request's session/ })
  })
})

xaTest(
  'such a read locks no row, so two carts with a common product do not deadlock',
  async (t, { service, sql, stock }) => {
    const { pool, commit, local } = await service()
    await sql('INSERT INTO stock VALUES (3, 10)')
    const looks = [Promise.withResolvers(), Promise.withResolvers()]
    const cart = (id: number) =>
      local(async (one) => {
        await one.query(take(id))
        looks[id - 1]!.resolve(pool.query('SELECT free FROM stock WHERE id = 3'))
        await Promise.all(looks.map(({ promise }) => promise))
        await one.query(take(3))
      })
    await Promise.all([1, 2].map((id) => commit(() => cart(id))))
    t.deepEqual(await stock(), [9, 9, 8])
  },
  'MySQL'
)

xaTest('a rollback ends such a read, and frees its connection', async (t, { service, dialect, sql }) => {
  const { pool, api, local, plain } = await service()
  const [sleep, sleepers] =
    dialect === 'mysql'
      ? ['SLEEP', "information_schema.processlist WHERE state = 'User sleep' AND db = DATABASE()"]
      : ['pg_sleep', "pg_stat_activity WHERE wait_event = 'PgSleep' AND datname = current_database()"]
  const controller = new AbortController()
  const request = api.transaction({ signal: controller.signal, timeout: 600_000 }, () =>
    local((one) => one.query(take(1)).then(() => pool.query(`SELECT ${sleep}(600) FROM stock`)))
  )
  await eventually(async () => (await sql(`SELECT 1 FROM ${sleepers}`)).length > 0, 'the read')
  controller.abort(BROKEN)
  await t.throwsAsync(request)
  await eventually(() => countsOf(plain).all === countsOf(plain).idle, 'the return of all connections')
})

xaTest(
  'a parallel read of a locked table waits for the local transaction, and not for the branch',
  async (t, { service }) => {
    const { pool, plain, commit, local } = await service()
    await commit(async () => {
      let reading: Promise<number> | undefined
      await local(async (one) => {
        for (const sql of ['LOCK stock', take(1)]) await one.query(sql)
        const secondConnection = once(plain, 'acquire')
        reading = freeIn(pool.query(SUM))
        await secondConnection
      })
      t.is(await reading, 19)
    })
  },
  'postgres'
)

xaTest(
  'such a read may be a prepared statement',
  async (t, { service }) => {
    const { pool, commit, local, onConnection } = await service()
    const sql = `${SUM} WHERE id > ?`
    await commit(() =>
      local(async (one) => {
        await one.query(take(1))
        t.is(await freeIn(pool.execute(sql, [0])), 20)
        t.is(await freeIn(onConnection(async (other) => (await other.prepare(sql)).execute([0]))), 20)
      })
    )
  },
  'MySQL'
)
