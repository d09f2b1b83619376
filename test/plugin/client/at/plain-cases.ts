// Writes outside global transactions work as on a plain pool, and yet none gets past an undecided row.
import { Readable } from 'node:stream'
import type { ExecutionContext } from 'ava'
import Fastify from 'fastify'
import client, { migrate } from '../../../../plugin/client/index.ts'
import { type AtDatabase, atTest, fullAtTest, type Service, send, valuesOf } from './harness.ts'

const CONFLICT = { code: 'SEATA_LOCK_CONFLICT' }
const STOCK = [
  'CREATE TABLE stock (id INT PRIMARY KEY, free INT, note INT)',
  'INSERT INTO stock (id, free) VALUES (1, 10), (2, 10)'
]
const TABLES = `${STOCK.join(';')}; CREATE TABLE other (id INT PRIMARY KEY)`
const add = (id: number): string => `UPDATE stock SET free = free + 1 WHERE id = ${id}`
const freeIn = async (database: AtDatabase): Promise<number[]> =>
  (await valuesOf(database, 'stock')).map(([, free]) => free)

/** The write must fail while a transaction holds what `held` changes, and work after the rollback. */
async function waitsFor(
  t: ExecutionContext,
  holder: Service,
  held: string,
  write: () => Promise<unknown>
): Promise<void> {
  const outcome = await holder.rollBack(async () => {
    await holder.pool.query(held)
    await t.throwsAsync(write, CONFLICT, String(write))
  })
  t.is(outcome, 'rolledBack')
  await write()
}

async function unready(t: ExecutionContext, database: AtDatabase) {
  const app = Fastify({ pluginTimeout: 0 })
  t.teardown(() => app.close())
  await app.register(client, { applicationId: 'shop', servers: [`127.0.0.1:${database.port}`] })
  return { app, pool: app.seata.at(database.pool(1), { lockRetries: 0 }) }
}

fullAtTest(
  "the application's migrations and seeds run before ours, and before the app is ready",
  async (t, database) => {
    const { app, pool } = await unready(t, database)
    const connection = await (pool.connect?.() ?? pool.getConnection())
    for (const sql of [STOCK[0], 'BEGIN', STOCK[1], 'COMMIT', add(1)]) await connection.query(sql)
    connection.release()
    await migrate(pool, { mode: 'at' })
    await pool.query(add(2))
    await database.migrate('CREATE TABLE later (id INT PRIMARY KEY)')
    await app.ready()
    await app.seata.waitForRows(pool, 'later', [1])
    t.deepEqual(await freeIn(database), [11, 11])
  }
)

fullAtTest('before the app is ready, a write fails only if it needs what a branch holds', async (t, database) => {
  await database.migrate(`${TABLES}; CREATE TABLE part (id INT PRIMARY KEY, code INT UNIQUE, stock INT, FOREIGN KEY (stock) REFERENCES stock (id));
    INSERT INTO part VALUES (1, 7, 2)`)
  const [holder, { pool }] = [await database.service(), await unready(t, database)]
  await waitsFor(t, holder, add(1), () => pool.query(add(2)).then(() => pool.query(add(1))))
  t.deepEqual(await freeIn(database), [11, 12])
  await holder.rollBack(async () => {
    await holder.pool.query('DELETE FROM part')
    for (const sql of ['INSERT INTO part VALUES (2, 7, 1)', 'DELETE FROM stock WHERE id = 2'])
      await t.throwsAsync(pool.query(sql), { ...CONFLICT, message: /while the app is ready/ })
  })
  await database.sql(`INSERT INTO undo_log (xid, branch_id, context, rollback_info, log_status, log_created, log_modified)
    VALUES ('java', 1, 'serializer=jackson', '{}', 0, now(), now())`)
  await t.throwsAsync(pool.query(add(1)), { ...CONFLICT, message: /Java/ })
})

fullAtTest('after the client has closed, a write fails only if it needs what a branch holds', async (t, database) => {
  await database.migrate(TABLES)
  const [holder, closed] = [await database.service(), await database.service({ size: 1, lockRetries: 0 })]
  await closed.close()
  await waitsFor(t, holder, add(1), () => send(closed, add(2), 'BEGIN', add(1), 'COMMIT'))
  t.deepEqual(await freeIn(database), [11, 12])
})

fullAtTest('a write beyond maxRows or maxBytes waits until no row of its table is held', async (t, database) => {
  const rows = Array.from({ length: 200 }, (_, i) => `(${i + 3}, 10)`)
  await database.migrate(`${TABLES}; INSERT INTO stock (id, free) VALUES ${rows}; INSERT INTO other VALUES (1)`)
  const holder = await database.service()
  const ALL = 'UPDATE stock SET free = free + 1'
  for (const limit of [{ maxRows: 1 }, { maxBytes: 1024 }]) {
    const writer = await database.service({ ...limit, lockRetries: 0 })
    await waitsFor(t, holder, add(1), () => writer.pool.query(ALL))
    await waitsFor(t, holder, add(1), () => send(writer, 'BEGIN', add(2), add(2), ALL, add(2), 'COMMIT'))
    await waitsFor(t, holder, 'UPDATE other SET id = 1', () =>
      send(writer, ALL, 'BEGIN', ALL, 'UPDATE other SET id = 1', 'COMMIT')
    )
  }
  const images = await valuesOf(database, database.dialect === 'mysql' ? 'seata_images' : 'seata.images')
  t.deepEqual([(await freeIn(database)).slice(0, 3), images], [[20, 26, 20], []])
})

atTest(
  'a text with BEGIN and COMMIT, a second BEGIN and PREPARE TRANSACTION are checked',
  async (t, database) => {
    await database.migrate(TABLES)
    const [holder, writer] = [await database.service(), await database.service({ lockRetries: 0 })]
    const script = `BEGIN ISOLATION LEVEL SERIALIZABLE; ${add(1)}; SHOW transaction_isolation;\n-- commit\nCOMMIT; -- done`
    for (const write of [
      () => writer.pool.query(script),
      () => send(writer, "BEGIN; SET LOCAL app.tenant = 'a'", add(1), 'COMMIT'),
      () => send(writer, `BEGIN; ${add(1)}`, 'COMMIT'),
      () => send(writer, 'BEGIN', 'BEGIN', add(1), "PREPARE TRANSACTION 'plain'", "COMMIT PREPARED 'plain'")
    ])
      await waitsFor(t, holder, add(1), write)
    const resultsOn = async (pool: any) =>
      (await pool.query({ text: script, rowMode: 'array' })).map(({ command, rowCount, rows }: any) => [
        command,
        rowCount,
        rows
      ])
    t.deepEqual(await resultsOn(writer.pool), await resultsOn(writer.plain))
    await writer.pool.query('BEGIN; CREATE TABLE a (); COMMIT; BEGIN; CREATE TABLE b (); COMMIT')
    for (const sql of [`BEGIN; ${add(1)}; COMMIT; ${add(1)}`, `${add(1)}; COMMIT`, `BEGIN; ${add(1)}`])
      await t.throwsAsync(writer.pool.query(sql), { code: 'SEATA_STATEMENT_UNSUPPORTED' })
    t.deepEqual(await freeIn(database), [16, 10])
  },
  'postgres'
)

atTest(
  'writes with autocommit = 0, in an own XA transaction, after a second BEGIN, or without callbacks are checked',
  async (t, database) => {
    await database.migrate(TABLES)
    const [holder, writer] = [await database.service(), await database.service({ lockRetries: 0 })]
    const closing =
      (...statements: string[]) =>
      () =>
        writer.onConnection(async (connection) => {
          try {
            for (const sql of statements) await connection.query(sql)
          } finally {
            connection.destroy()
          }
        })
    for (const write of [
      closing('SET autocommit = 0', add(1), add(2), 'ROLLBACK', add(1), 'COMMIT'),
      closing('SET autocommit = 0', add(2), add(1), 'COMMIT'),
      closing("XA START 'own'", add(1), "XA END 'own'", "XA COMMIT 'own' ONE PHASE"),
      closing('BEGIN', add(1), 'BEGIN', add(1), 'ROLLBACK'),
      () =>
        writer.onConnection(async (connection) => {
          connection.connection.query('BEGIN')
          await connection.query(add(1)).finally(() => connection.query('COMMIT'))
        })
    ])
      await waitsFor(t, holder, add(1), write)
    await holder.rollBack(async () => {
      await holder.pool.query(add(1))
      await writer.onConnection(async (connection) => {
        for (const sql of ['SET autocommit = 0', add(2)]) await connection.query(sql)
        await t.throwsAsync(connection.query(add(1)), CONFLICT)
        await connection.query('SET autocommit = 1')
      })
    })
    await t.throwsAsync(closing('LOCK TABLES stock WRITE', add(1)), { message: /table locks.*original pool/ })
    t.deepEqual([await freeIn(database), await valuesOf(database, 'seata_images')], [[15, 12], []])
  },
  'mysql'
)

atTest(
  'a write that outdated triggers cannot record waits for its tables, and for those that it may reach',
  async (t, database) => {
    await database.migrate(`${TABLES}; CREATE TABLE part (id INT PRIMARY KEY, n INT, stock INT, FOREIGN KEY (stock) REFERENCES stock (id) ON DELETE CASCADE);
      INSERT INTO part VALUES (1, 0, 2); INSERT INTO other VALUES (1);
      CREATE PROCEDURE restock() BEGIN UPDATE other SET id = id + 1; ${add(1)}; END`)
    const [holder, writer] = [await database.service(), await database.service({ lockRetries: 0 })]
    await database.sql('ALTER TABLE stock DROP note')
    await waitsFor(t, holder, 'UPDATE part SET n = 1', () => writer.pool.query('DELETE FROM stock WHERE id = 2'))
    await waitsFor(t, holder, 'UPDATE other SET id = 5', () => send(writer, 'BEGIN', 'CALL restock()', 'COMMIT'))
    await waitsFor(t, holder, 'UPDATE other SET id = 5', () =>
      send(writer, add(1), 'BEGIN', add(1), 'DELETE FROM other', 'COMMIT')
    )
    await t.throwsAsync(writer.pool.query('UPDATE stock SET note = 1'), { code: 'ER_BAD_FIELD_ERROR' })
    t.deepEqual([await freeIn(database), await valuesOf(database, 'part')], [[14], []])
  },
  'mysql'
)

atTest(
  'an import may have any size, and waits for its table if it replaces rows',
  async (t, database) => {
    await database.migrate(TABLES)
    const [holder, writer] = [await database.service(), await database.service({ lockRetries: 0, maxRows: 1 })]
    await database.sql('SET GLOBAL local_infile = 1')
    const load = (on: any, how: string, rows: string) =>
      on.query({
        sql: `LOAD DATA LOCAL INFILE 'rows' ${how} INTO TABLE stock (id, free)`,
        infileStreamFactory: () => Readable.from([Buffer.from(rows)])
      })
    await waitsFor(t, holder, add(1), () => load(writer.pool, 'REPLACE', '1\t5\n2\t5\n'))
    await waitsFor(t, holder, add(1), () =>
      writer.onConnection(async (connection) => {
        await connection.query('BEGIN')
        await load(connection, '', '3\t7\n4\t7\n')
        await connection.query(add(1))
        await connection.query('COMMIT')
      })
    )
    t.deepEqual(await freeIn(database), [6, 5, 7, 7])
  },
  'mysql'
)

atTest(
  'a plain delete leaves the children of a foreign key that was dropped',
  async (t, database) => {
    await database.migrate(`${TABLES}; CREATE TABLE part (id INT PRIMARY KEY, CONSTRAINT of_stock FOREIGN KEY (id) REFERENCES stock (id) ON DELETE CASCADE);
      INSERT INTO part VALUES (1), (2)`)
    const service = await database.service()
    await database.sql('ALTER TABLE part DROP FOREIGN KEY of_stock')
    await send(service, 'DELETE FROM stock WHERE id = 1', 'BEGIN', 'DELETE FROM stock WHERE id = 2', 'COMMIT')
    t.deepEqual([await freeIn(database), await valuesOf(database, 'part')], [[], [[1], [2]]])
  },
  'mysql'
)

atTest(
  'ROW_COUNT, FOUND_ROWS and SHOW WARNINGS tell of the last plain write',
  async (t, database) => {
    await database.migrate(TABLES)
    const { pool, plain } = await database.service()
    const statements = [
      'UPDATE stock SET free = free + 1',
      'SELECT ROW_COUNT() AS n',
      'INSERT IGNORE INTO stock (id) VALUES (1)',
      'SHOW WARNINGS',
      'SELECT SQL_CALC_FOUND_ROWS sqrt(id) AS n FROM stock LIMIT 1',
      'SELECT FOUND_ROWS() AS n',
      'SELECT 1 AS n',
      'SELECT ROW_COUNT() AS n'
    ]
    async function resultsOn(on: any): Promise<unknown[]> {
      const [connection, results] = [await on.getConnection(), [] as unknown[]]
      for (const sql of statements) results.push((await connection.query(sql))[0])
      connection.release()
      return results.filter(Array.isArray)
    }
    t.deepEqual(await resultsOn(pool), await resultsOn(plain))
  },
  'mysql'
)

atTest('waitForRows checks the keys as they were at the call', async (t, database) => {
  await database.migrate(TABLES)
  const [holder, { api, pool }] = [await database.service(), await database.service({ lockRetries: 0 })]
  await waitsFor(t, holder, add(1), () => {
    const keys = [{ id: 1 }]
    const waiting = api.waitForRows(pool, 'stock', keys)
    keys.pop()!.id = 2
    return waiting
  })
})

atTest(
  'a plain write to a temporary table is refused with both cures',
  async (t, database) => {
    await database.migrate()
    const service = await database.service()
    await t.throwsAsync(send(service, 'CREATE TEMPORARY TABLE draft (id INT)', 'INSERT INTO draft VALUES (1)'), {
      code: 'SEATA_STATEMENT_UNSUPPORTED',
      message: /xa_detach_on_prepare = OFF.*use the original pool/
    })
  },
  'MySQL'
)
