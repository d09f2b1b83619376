// Knex ignores the error of a COMMIT, so no refusal of ours may depend on it.
import { eventually } from '../../../support/eventually.ts'
import { atTest } from './harness.ts'

const STOCK = 'CREATE TABLE stock (id INT PRIMARY KEY, free INT); INSERT INTO stock VALUES (1, 10), (2, 10), (3, 10)'
const take = (id: number) => `UPDATE stock SET free = free - 1 WHERE id = ${id}`

atTest('a locked row fails its statement, and the rest of the local transaction can commit', async (t, database) => {
  await database.migrate(STOCK)
  const [holder, other] = [await database.service(), await database.service({ respectLocks: true, lockRetries: 0 })]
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
})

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
      transactions.required().onWait(() => one.query('COMMIT'))
    })
  )
  t.deepEqual(await database.sql('SELECT free FROM stock WHERE id = 1'), [{ free: 9 }])
})

atTest(
  'without a coordinator, writers leave connections for reads and for tables without triggers',
  async (t, database) => {
    await database.migrate(STOCK)
    await database.sql('CREATE TABLE notes (id INT PRIMARY KEY)')
    const { pool, onConnection, resources } = await database.service({ respectLocks: true, size: 4 })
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
