// The `insertId` of MySQL and MariaDB, which any trigger falsifies. A table without triggers shows what is right.
import { runCommand } from '../../../support/command.ts'
import { atTest } from './harness.ts'

const create = (name: string) =>
  `CREATE TABLE ${name} (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(20) UNIQUE, n BIGINT); INSERT INTO ${name} VALUES (7, 'tea', 40), (8, 'milk', 0)`
const upsert = (name: string, set: string) =>
  `INSERT INTO tags (name, n) VALUES ('${name}', 40) ON DUPLICATE KEY UPDATE ${set}`
const STATEMENTS = [
  upsert('tea', 'id = LAST_INSERT_ID(id)'),
  upsert('tea', 'id = LAST_INSERT_ID(id)'),
  upsert('tea', 'n = VALUES(n)'),
  upsert('tea', 'n = last_insert_id( n + 1 )'),
  upsert('rum', 'id = LAST_INSERT_ID(id)'),
  "INSERT INTO tags VALUES (100, 'gin', 1) ON DUPLICATE KEY UPDATE id = LAST_INSERT_ID(id)",
  'UPDATE tags SET n = LAST_INSERT_ID(n + 1) WHERE id = 7',
  'UPDATE tags SET n = LAST_INSERT_ID(n + 1) WHERE id = 9999',
  'UPDATE tags SET n = IF(n > 0, LAST_INSERT_ID(n - 1), n) WHERE id = 8',
  'UPDATE tags SET n = LAST_INSERT_ID(LAST_INSERT_ID() + 1) WHERE id = 7',
  'UPDATE tags SET n = LAST_INSERT_ID(LAST_INSERT_ID() + 1) WHERE id = 9999',
  'UPDATE tags SET n = LAST_INSERT_ID(missing)',
  'UPDATE tags SET n = LAST_INSERT_ID(0) WHERE id = 7',
  "UPDATE tags SET name = 'LAST_INSERT_ID(1)' WHERE id = 8"
]

/** For each statement: its id or error, and the session's value afterwards. */
async function idsOn(connection: any, table: string, method: string): Promise<unknown[]> {
  const seen = []
  await connection.query('SELECT LAST_INSERT_ID(5)')
  for (const sql of STATEMENTS) {
    const id = await connection[method](sql.replace('tags', table)).then(
      ([{ insertId }]: any) => insertId,
      ({ code }: any) => code
    )
    seen.push([sql, id, (await connection.query('SELECT LAST_INSERT_ID() AS id'))[0][0].id])
  }
  return seen
}

atTest(
  'a wrapped pool reports the insertId of a table without triggers',
  async (t, database) => {
    const tables = ['plain', 'plain_local', 'branch', 'branch_local', 'unchecked']
    await database.migrate(tables.map(create).join(';'))
    await database.sql(create('control'))
    const service = await database.service()
    const control = await service.plain.getConnection()
    const expected = await idsOn(control, 'control', 'query').finally(() => control.release())
    t.deepEqual(expected[0], [STATEMENTS[0], 7, 7])
    const check = (table: string, method: string, { onConnection } = service) =>
      onConnection(async (one) => {
        if (table.endsWith('local')) await one.query('BEGIN')
        t.deepEqual(await idsOn(one, table, method), expected, table)
        await one.query('COMMIT')
      })
    await check('plain', 'execute')
    await check('plain_local', 'query')
    await service.commit(() => check('branch', 'query'))
    await service.commit(() => check('branch_local', 'execute'))
    const unchecked = await database.service({ respectLocks: false })
    await check('unchecked', 'query', unchecked)

    const sql = 'UPDATE plain SET n = LAST_INSERT_ID(n + 1) WHERE id = 7'
    t.is((await service.pool.query(sql))[0].insertId, 1)
    t.is((await unchecked.pool.execute(sql))[0].insertId, 2)
    for (const { onConnection } of [service, unchecked])
      await onConnection(async (one) => {
        await one.query(sql)
        t.deepEqual((await one.query('SELECT ROW_COUNT() AS n'))[0], [{ n: 1 }])
      })
    t.regex((await runCommand(['migrate', database.url, '--mode', 'at'])).join(), /insertId.*rules AT out/)
  },
  'mysql'
)
