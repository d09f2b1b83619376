// Knex ignores the error of a COMMIT, so no refusal of ours may depend on it.
import type { ExecutionContext } from 'ava'
import { eventually } from '../../../support/eventually.ts'
import { type AtDatabase, atTest } from './harness.ts'

const STOCK = 'CREATE TABLE stock (id INT PRIMARY KEY, free INT); INSERT INTO stock VALUES (1, 10), (2, 10), (3, 10)'
const take = (id: number) => `UPDATE stock SET free = free - 1 WHERE id = ${id}`

async function meetLockedRow(t: ExecutionContext, database: AtDatabase, url = database.url): Promise<void> {
  const holder = await database.service()
  const other = await database.service({ lockRetries: 0, url })
  const work = () =>
    other.onConnection(async (one) => {
      for (const sql of ['BEGIN', take(2), 'SAVEPOINT mine']) await one.query(sql)
      await t.throwsAsync(one.query(take(1)), { code: 'SEATA_LOCK_CONFLICT' })
      if (database.dialect === 'postgres') await one.query('ROLLBACK TO mine')
      for (const sql of [take(3), 'COMMIT']) await one.query(sql)
    })
  await holder.rollBack(async () => {
    await holder.pool.query(take(1))
    await work()
    await other.commit(work)
    await other.rollBack(work)
  })
  t.deepEqual(await database.sql('SELECT free FROM stock ORDER BY id'), [{ free: 10 }, { free: 8 }, { free: 8 }])
}

atTest('a locked row fails its statement, and the rest of the local transaction can commit', async (t, database) => {
  await database.migrate(STOCK)
  await meetLockedRow(t, database)
})

atTest(
  'a locked row fails its statement for a user who may not read the images',
  async (t, database) => {
    await database.migrate(STOCK)
    const name = new URL(database.url).pathname.slice(1)
    const grants = ['ALL ON stock', 'ALL ON undo_log', `EXECUTE ON ${name}.*`]
    const user = `${name}@'127.0.0.1'`
    await database.sql(`CREATE USER ${user}; ${grants.map((one) => `GRANT ${one} TO ${user}`).join('; ')}`)
    await meetLockedRow(t, database, database.url.replace('root', name))
  },
  'mysql'
)

atTest(
  'the check of a statement does not show in ROW_COUNT(), FOUND_ROWS() and SHOW WARNINGS',
  async (t, database) => {
    await database.migrate(STOCK)
    const { commit, onConnection, plain } = await database.service()
    const pairs = [
      [take(9), 'SELECT ROW_COUNT()'],
      ['UPDATE stock SET free = 5', "SELECT row_count() AS n, 'ROW_COUNT()' AS text, ROW_COUNT(), 1"],
      [take(1), 'UPDATE stock SET free = ROW_COUNT() WHERE id = 2'],
      ['DO 0', 'SELECT * FROM stock'],
      ['SELECT SQL_CALC_FOUND_ROWS HEX(id) FROM stock LIMIT 1', 'SELECT FOUND_ROWS()'],
      ['INSERT IGNORE INTO stock VALUES (1, 1), (2, 2)', 'SHOW WARNINGS'],
      ['INSERT INTO stock VALUES (1, 1)', 'SHOW WARNINGS'],
      ['SELECT HEX(id / 0) FROM stock', 'SHOW WARNINGS'],
      ['SELECT SQL_CALC_FOUND_ROWS HEX(id), 1 + "a" FROM stock LIMIT 1', 'SELECT FOUND_ROWS()'],
      [take(1), 'SHOW WARNINGS']
    ]
    const work = async (one: any) => {
      const results = []
      await one.query('BEGIN')
      for (const [first, second] of pairs) {
        await one.query(first).catch(({ code }: any) => results.push([code]))
        results.push((await one.query(second))[0])
      }
      await one.query(take(1))
      results.push((await one.execute({ sql: 'SELECT ROW_COUNT() + ? AS n' }, [1]))[0])
      await one.query('ROLLBACK')
      return results.filter(Array.isArray)
    }
    const direct = await plain.getConnection()
    const expected = await work(direct).finally(() => direct.release())
    t.deepEqual(await onConnection(work), expected)
    await commit(async () => t.deepEqual(await onConnection(work), expected))
  },
  'mysql'
)

atTest(
  'a refused COMMIT rolls the global transaction back, even if its error is ignored',
  async (t, database) => {
    await database.migrate(STOCK)
    await database.sql('CREATE TABLE added (id INT PRIMARY KEY)')
    const { commit, onConnection } = await database.service()
    const work = async (one: any) => {
      for (const sql of ['BEGIN', 'INSERT INTO added VALUES (1)']) await one.query(sql)
      await one.query('COMMIT').catch(() => {})
    }
    await t.throwsAsync(
      commit(() => onConnection(work)),
      { code: 'SEATA_ROLLED_BACK', message: /added/ }
    )
  },
  'postgres'
)

atTest('the global commit waits for a local one that comes after the answer', async (t, database) => {
  await database.migrate(STOCK)
  const { commit, onConnection, transactions } = await database.service()
  await onConnection((one) =>
    commit(async () => {
      for (const sql of ['BEGIN', take(1)]) await one.query(sql)
      transactions.assertWorking().onWait(() => one.query('COMMIT'))
    })
  )
  t.deepEqual(await database.sql('SELECT free FROM stock WHERE id = 1'), [{ free: 9 }])
})

atTest(
  'without a coordinator, writers leave connections for reads and for tables without triggers',
  async (t, database) => {
    await database.migrate(STOCK)
    await database.sql('CREATE TABLE notes (id INT PRIMARY KEY)')
    const { pool, onConnection, resources } = await database.service({ size: 4 })
    const back = Promise.withResolvers<boolean>()
    resources.isLockable = () => back.promise
    const codes: string[] = []
    const writes = Array.from({ length: 8 }, () =>
      onConnection((one) => one.query(take(1))).catch(({ code }) => codes.push(code))
    )
    await eventually(() => codes.length === 6, 'the refusals')
    await pool.query('INSERT INTO notes VALUES (1)')
    await pool.query('SELECT * FROM stock')
    back.resolve(true)
    await Promise.all(writes)
    t.deepEqual(codes, Array(6).fill('SEATA_UNAVAILABLE'))
    t.deepEqual(await database.sql('SELECT free FROM stock WHERE id = 1'), [{ free: 8 }])
  }
)
