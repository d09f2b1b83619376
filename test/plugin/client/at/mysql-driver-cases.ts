// Each way in which `mysql2` sends a statement takes part in the global transaction, or is refused.
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { Readable } from 'node:stream'
import type { ExecutionContext } from 'ava'
import mysql from 'mysql2'
import { startClient } from '../../../support/node-client.ts'
import { type AtDatabase, atTest, serviceOf } from './harness.ts'

const STOCK = `CREATE TABLE stock (id INT AUTO_INCREMENT PRIMARY KEY, amount INT NOT NULL);
  INSERT INTO stock VALUES (1, 100), (2, 100), (3, 100)`
const TAKE = 'UPDATE stock SET amount = amount - 1 WHERE id = 1'
const TAKE_SOME = 'UPDATE stock SET amount = amount - ? WHERE id = 1'
const UNSUPPORTED = { code: 'SEATA_STATEMENT_UNSUPPORTED' }

const mysqlTest = (title: string, run: Parameters<typeof atTest>[1]) => atTest(title, run, 'mysql')
const amountOf = async ({ sql }: AtDatabase) => (await sql('SELECT amount FROM stock WHERE id = 1'))[0].amount
const called = (call: (callback: (error: unknown, result?: any) => void) => unknown) =>
  new Promise<any>((resolve, reject) => call((error, result) => (error ? reject(error) : resolve(result))))

/** A wrapped pool with callbacks and one connection. */
async function start(t: ExecutionContext, database: AtDatabase, options: mysql.PoolOptions = {}, schema = STOCK) {
  await database.migrate(schema)
  const client = await startClient(t, database.port)
  const plain = mysql.createPool({ uri: database.url, connectionLimit: 1, ...options })
  t.teardown(() => plain.promise().end())
  return serviceOf(client, client.api.at(plain), plain)
}

mysqlTest('callbacks, promises, events and prepared statements are all undone', async (t, database) => {
  const { pool, plain, rollBack, api } = await start(t, database)
  t.true(pool instanceof plain.constructor)
  const ways = (target: any) => [
    () => called((done) => target.query(TAKE, done)),
    () => called((done) => target.query({ sql: TAKE_SOME, values: [1] }, done)),
    () => called((done) => target.execute(TAKE_SOME, [1], done)),
    () => called((done) => target.query({ sql: TAKE_SOME }, [1], done)),
    () => once(target.query(TAKE_SOME, [1]), 'result'),
    () => target.promise().query(TAKE),
    () => target.promise().execute(TAKE_SOME, [1])
  ]
  const result = await rollBack(async (xid) => {
    for (const way of ways(pool)) await way()
    t.is(await called((done) => pool.query('SELECT 1', () => done(null, api.current()?.xid))), xid)
    const connection = await called((done) => pool.getConnection(done))
    const prepared = await connection.promise().prepare(TAKE_SOME)
    const all = [...ways(connection), () => prepared.execute([1]), () => once(connection.execute(TAKE), 'end')]
    for (const way of all) await way()
    t.is(await database.undoLogs(), 16)
    await called((done) => connection.beginTransaction(done))
    await Promise.all([...all.map((way) => way()), called((done) => connection.commit(done))])
    pool.releaseConnection(connection)
    t.is(await database.undoLogs(), 17)
    t.is(await amountOf(database), 75)
  })
  t.is(result, 'rolledBack')
  t.is(await amountOf(database), 100)
  for (const way of ways(pool)) await way()
  t.is(await amountOf(database), 93)
})

mysqlTest('a stream gets its rows and its errors, and an error that nobody hears rolls back', async (t, database) => {
  const { pool, commit } = await start(t, database)
  const rowsOf = (sql: string) => pool.query(sql).stream({ highWaterMark: 1 }).toArray()
  await commit(async () => {
    t.is((await rowsOf('SELECT a.id FROM stock a, stock b, stock c, stock d')).length, 81)
    await t.throwsAsync(rowsOf('TRUNCATE stock'), { code: 'SEATA_CANNOT_UNDO' })
    for await (const row of pool.query('SELECT a.id FROM stock a, stock b').stream({ highWaterMark: 1 })) if (row) break
  })
  await t.throwsAsync(
    commit(() => [pool.query(TAKE), pool.query('UPDATE stock SET nothing = 1')]),
    { code: 'SEATA_ROLLED_BACK' }
  )
})

mysqlTest(
  'results and LAST_INSERT_ID() are as without the wrapper, whatever the options of the pool',
  async (t, database) => {
    // This is the table of older Java clients.
    const undoLog = `CREATE TABLE undo_log (id BIGINT AUTO_INCREMENT PRIMARY KEY, branch_id BIGINT, xid VARCHAR(100), context VARCHAR(128),
    rollback_info LONGBLOB, log_status INT, log_created DATETIME, log_modified DATETIME, UNIQUE (xid, branch_id)) AUTO_INCREMENT = 900`
    const options = {
      multipleStatements: true,
      namedPlaceholders: true,
      nestTables: '_',
      charset: 'latin1',
      supportBigNumbers: true
    }
    const { pool, rollBack } = await start(t, database, options, `${STOCK}; ${undoLog}`)
    const run = async (sql: string, values?: object) => (await pool.promise().query(sql, values))[0]
    const result = await rollBack(async () => {
      t.like(await run('INSERT INTO stock (amount) VALUES (:n), (:n)', { n: 1 }), { insertId: 4, affectedRows: 2 })
      t.deepEqual(await run('SELECT LAST_INSERT_ID() AS id'), [{ _id: 4 }])
      t.like(await run('UPDATE stock SET amount = 100'), { affectedRows: 5, changedRows: 2, warningStatus: 0 })
      t.like(await run(`${TAKE}; SELECT amount FROM stock`), [{ affectedRows: 1 }, [{ stock_amount: 99 }]])
    })
    t.is(result, 'rolledBack')
    t.is(await amountOf(database), 100)
  }
)

mysqlTest(
  'isolation levels and READ ONLY apply, and autocommit = 0, reset and changeUser are refused',
  async (t, database) => {
    const { pool, commit, rollBack } = await start(t, database)
    const connection = await pool.promise().getConnection()
    const read = async () => (await connection.query('SELECT amount FROM stock WHERE id = 1'))[0][0].amount
    await commit(async () => {
      await connection.query('SET TRANSACTION ISOLATION LEVEL READ COMMITTED')
      await connection.query('START TRANSACTION READ ONLY')
      t.deepEqual([await read(), await database.sql(TAKE).then(read)], [100, 99])
      await t.throwsAsync(connection.query(TAKE), { message: /READ ONLY/ })
      await connection.commit()
      await connection.query('START TRANSACTION WITH CONSISTENT SNAPSHOT')
      t.is(await database.sql(TAKE).then(read), 99)
      await t.throwsAsync(connection.reset(), UNSUPPORTED)
      await t.throwsAsync(connection.changeUser({}), UNSUPPORTED)
      await t.throwsAsync(connection.query('SET autocommit = 0'), UNSUPPORTED)
      await connection.rollback()
    })
    await connection.query('SET autocommit = 0')
    await t.throwsAsync(
      commit(() => connection.query(TAKE)),
      { ...UNSUPPORTED, message: /autocommit/ }
    )
    await rollBack(async () => {
      for (const sql of ['BEGIN', TAKE, 'COMMIT']) await connection.query(sql)
    })
    await connection.query(TAKE)
    await t.throwsAsync(
      commit(() => connection.beginTransaction()),
      { ...UNSUPPORTED, message: /outside/ }
    )
    await connection.reset()
    await commit(() => connection.query(TAKE))
    t.is(await amountOf(database), 97)
  }
)

mysqlTest("the pool's queryFormat and typeCast do not apply to the client's own statements", async (t, database) => {
  const { pool, rollBack } = await start(t, database, {
    queryFormat: (sql, values) => sql.replace(/[:@](\w+)/g, (_, name) => mysql.escape(values[name])),
    typeCast: (field) => field.string()
  })
  const take = () => pool.promise().query('UPDATE stock SET amount = amount - :n', { n: 1 })
  t.is(await rollBack(take), 'rolledBack')
  await take()
  t.is(await amountOf(database), 99)
})

mysqlTest('neither values nor NO_BACKSLASH_ESCAPES hide a table without triggers', async (t, database) => {
  const schema = `${STOCK}; CREATE TABLE later (id INT); INSERT INTO later VALUES (7);
    CREATE FUNCTION cleared() RETURNS INT DETERMINISTIC BEGIN DELETE FROM later; RETURN 1; END`
  const { pool, commit } = await start(t, database, { multipleStatements: true }, schema)
  const run = (...args: unknown[]) => commit(() => pool.promise().query(...args))
  const refusal = { code: 'SEATA_CANNOT_UNDO', message: /`later`/ }
  await t.throwsAsync(run({ sql: 'DELETE FROM ::table', namedPlaceholders: true }, { table: 'later' }), refusal)
  await t.throwsAsync(run('UPDATE stock SET ?', [{ amount: mysql.raw('cleared()') }]), refusal)
  await run('SELECT ? FROM ??', ["'; DELETE FROM later; '", 'stock'])
  await pool.promise().query("SET sql_mode = 'NO_BACKSLASH_ESCAPES'")
  await t.throwsAsync(run("SELECT 'a\\'; DELETE FROM later WHERE 'b' = 'b'"), refusal)
  t.is((await database.sql('SELECT * FROM later')).length, 1)
})

mysqlTest("a generated column that depends on the pool's time zone is restored", async (t, database) => {
  const zone = "SET time_zone = '+09:00'"
  const schema = `${zone}; CREATE TABLE sales (id INT PRIMARY KEY, at TIMESTAMP NULL, day DATE AS (DATE(at)) STORED);
    INSERT INTO sales (id, at) VALUES (1, '2020-01-01 01:00');
    SET time_zone = '+00:00'; INSERT INTO sales (id, at) VALUES (2, '2020-01-01 23:00')`
  await database.migrate(schema)
  const client = await startClient(t, database.port)
  const plain = database.pool().on('connection', (connection: any) => connection.query(zone))
  const { pool, rollBack } = serviceOf(client, client.api.at(plain), plain)
  const before = await database.dump()
  for (const sql of [
    'DELETE FROM sales WHERE id = 1',
    'UPDATE sales SET at = NULL WHERE id = 1',
    'UPDATE sales SET at = at WHERE id = 2'
  ])
    t.is(await rollBack(() => pool.query(sql)), 'rolledBack')
  t.is(await database.dump(), before)
})

mysqlTest('a connection that is killed in a local transaction leaves nothing, and is replaced', async (t, database) => {
  const { pool, commit } = await start(t, database)
  await commit(async () => {
    const connection = await pool.promise().getConnection()
    await connection.beginTransaction()
    await connection.query(TAKE)
    await database.sql(`KILL ${connection.threadId}`)
    await t.throwsAsync(connection.commit())
    connection.release()
    await pool.promise().query(TAKE)
  })
  t.is(await amountOf(database), 99)
})

mysqlTest(
  'a write takes 5 round trips to MariaDB and 8 to MySQL, and 5 or 7 outside a global transaction',
  async (t, database) => {
    const url = new URL(database.url)
    const port = Number(url.port)
    let trips = 0
    const proxy = createServer((socket) => {
      socket.on('data', () => trips++).on('error', () => {})
      socket.pipe(connect(port, '127.0.0.1').on('error', () => socket.destroy())).pipe(socket)
    })
    await once(proxy.listen(0, '127.0.0.1').unref(), 'listening')
    t.teardown(() => void proxy.close())
    url.port = String((proxy.address() as { port: number }).port)
    await database.migrate(STOCK)
    const { pool, commit } = await database.service({ size: 1, url: url.href })
    const count = async () => {
      await pool.query(TAKE)
      await pool.query(TAKE)
      trips = 0
      await pool.query(TAKE)
      return trips
    }
    const [{ version }] = await database.sql('SELECT VERSION() AS version')
    t.is(await count(), version.includes('MariaDB') ? 5 : 7)
    await commit(async () => t.is(await count(), version.includes('MariaDB') ? 5 : 8))
  }
)

mysqlTest('an import is not repeated after a conflict, because its source may be used up', async (t, database) => {
  const { pool, commit, transactions } = await start(t, database, { multipleStatements: true })
  await database.sql('SET GLOBAL local_infile = 1')
  const promises = pool.promise()
  const csv = "LOAD DATA LOCAL INFILE 'upload' REPLACE INTO TABLE stock FIELDS TERMINATED BY ','"
  const imports = [
    [csv, '1,7\n'],
    [`/* prices */ ${csv.toLowerCase()}`, '1,7\n'],
    [`/*!50000 ${csv} */`, '1,7\n'],
    [`DO 1; ${csv}`, '1,7\n'],
    ["LOAD XML LOCAL INFILE 'upload' REPLACE INTO TABLE stock", '<row id="1" amount="7"/>']
  ]
  for (const [sql, content] of imports)
    for (const isOnPool of [true, false]) {
      let reads = 0
      const infileStreamFactory = () => Readable.from(reads++ === 0 ? [Buffer.from(content!)] : [])
      async function load(): Promise<unknown> {
        if (isOnPool) return promises.query({ sql, infileStreamFactory })
        const one = await promises.getConnection()
        return one.query({ sql, infileStreamFactory }).finally(() => one.release())
      }
      await commit(async () => {
        await promises.query(TAKE)
        await t.throwsAsync(
          transactions.outside(() => commit(load)),
          { code: 'SEATA_LOCK_CONFLICT' },
          sql
        )
      })
      t.is(reads, 1, sql)
      reads = 0
      await commit(load)
      t.is(await amountOf(database), 7)
    }
})

atTest(
  'an import that its text hides is not repeated either',
  async (t, database) => {
    const { pool, commit, transactions } = await start(t, database)
    const sql = "/*M! LOAD DATA LOCAL INFILE 'upload' REPLACE INTO TABLE stock */"
    const lines = [Buffer.from('1\t7\n')].values()
    const load = () => pool.promise().query({ sql, infileStreamFactory: () => Readable.from(lines) })
    await commit(async () => {
      await pool.promise().query(TAKE)
      await t.throwsAsync(
        transactions.outside(() => commit(load)),
        { ...UNSUPPORTED, message: /local file/ }
      )
    })
  },
  'MariaDB'
)
