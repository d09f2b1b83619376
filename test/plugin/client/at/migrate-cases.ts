// `migrate`, as a command and as a function.

import { checkTable } from '../../../../plugin/client/branches/tables.ts'
import { databaseOf } from '../../../../plugin/client/databases/databases.ts'
import { atRemovalSql, migrate, seataTables } from '../../../../plugin/client/index.ts'
import { TABLE as STORE_TABLE } from '../../../../tc-core/storage/sql/dialect.ts'
import { startApp } from '../../../support/app.ts'
import { runCommand } from '../../../support/command.ts'
import { startClient } from '../../../support/node-client.ts'
import { atTest } from './harness.ts'

const STOCK = 'CREATE TABLE stock (id INT PRIMARY KEY, free INT); INSERT INTO stock VALUES (1, 10)'

atTest('migrate runs in several processes at once, and again while a transaction is open', async (t, database) => {
  await database.sql(STOCK)
  await Promise.all([1, 2, 3].map(() => migrate(database.pool(1), { mode: 'at' })))
  const { pool, rollBack } = await database.service()
  const outcome = await rollBack(async () => {
    await pool.query('UPDATE stock SET free = 9')
    await database.sql('ALTER TABLE stock ADD note INT; CREATE TABLE loose (n INT)')
    t.regex(
      (await runCommand(['migrate', database.url, '--mode', 'at'])).join('\n'),
      /^NOT READY .*loose.*\nready .*stock.*\n1 of 2 tables are ready\nThese tables have the triggers of AT mode: \S*stock\S*\nIf no.*(\nWARNING .*insertId.*rules AT out.*\nTell.*)?$/
    )
    await pool.query('UPDATE stock SET note = 1')
  })
  t.deepEqual([outcome, await database.sql('SELECT free, note FROM stock')], ['rolledBack', [{ free: 10, note: null }]])
  await t.throwsAsync(migrate(pool, { mode: 'at', table: [] } as never), { code: 'SEATA_OPTION_INVALID' })
  await t.throwsAsync(runCommand(['migrate', database.url, 'missing', '--mode', 'at']), {
    message: /missing must be a table/
  })
})

atTest("the printed SQL applies through a driver, where the coordinator's table is missing", async (t, database) => {
  await database.sql(`${STOCK}; CREATE TABLE ${STORE_TABLE} (id INT PRIMARY KEY)`)
  const print = async (format: string) =>
    (await runCommand(['migrate', database.url, '--mode', 'at', '--format', format])).join('\n')
  const [forDrizzle, forDriver] = [await print('drizzle'), await print('driver')]
  await t.throwsAsync(database.undoLogs())
  await database.sql(`DROP TABLE ${STORE_TABLE}`)
  const pool = database.pool(1)
  for (const sql of forDrizzle.split('--> statement-breakpoint')) await pool.query(sql)
  t.is((await runCommand(['at-check', database.url])).at(-1), '1 of 1 tables are ready')
  await database.sql(forDriver)
  if (database.dialect === 'mysql')
    t.deepEqual(
      [...(await database.sql('SHOW TABLES')).flatMap(Object.values), STORE_TABLE].sort(),
      [...seataTables, 'stock'].sort()
    )
})

atTest(
  'a service with a coordinator of its own says so when it gets an XID',
  async (t, database) => {
    await database.migrate(STOCK)
    const { api, pool } = await database.service()
    const caller = await startClient(t, (await startApp(t, { routes: 'none' })).port)
    await t.throwsAsync(
      caller.api.transaction({}, ({ xid }) => api.join(xid, () => pool.query('DELETE FROM stock'))),
      { message: /belongs to another coordinator.*same kv/ }
    )
  },
  'postgres'
)

atTest(
  'the advice for a missing table adds no triggers, and removing triggers keeps that table',
  async (t, database) => {
    await database.sql('CREATE TABLE untouched (id INT PRIMARY KEY)')
    const pool = database.pool(1)
    const check = () => checkTable(databaseOf(pool), 'outbox')
    const triggers = () =>
      database.sql("SELECT 1 FROM information_schema.triggers WHERE event_object_table = 'untouched'")
    const [, flags] = /migrate URL ([^"]+)/.exec((await t.throwsAsync(check)).message)!
    await runCommand(['migrate', database.url, ...flags!.split(' ')])
    await check()
    t.deepEqual(await triggers(), [])
    await migrate(pool, { mode: 'at' })
    t.notDeepEqual(await triggers(), [])
    for (const sql of await atRemovalSql(pool)) await database.sql(sql)
    await check()
    t.deepEqual([await triggers(), await database.sql('SELECT 1 FROM tcc_fence_log')], [[], []])
  }
)
