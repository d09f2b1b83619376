// On PostgreSQL, the first statements of a branch have no savepoint. If they fail, the branch begins again.
import { add, BROKEN, rowsOf, take, xaTest } from './harness.ts'

const ignore = () => {}

xaTest(
  'a branch whose first work is undone goes on with its level, its limit on lock waits and its fence row',
  async (t, { service, entries, sql }) => {
    const { api, pool, commit, local, begin, transactions } = await service({ lockTimeout: 7000 })
    async function join(work: () => Promise<void>) {
      const xid = await begin()
      await api.join(xid, work)
      await transactions.requests.commit(xid)
    }
    const failures = [
      ['read committed', () => pool.query(`${add(0)}, (0)`)],
      ['read committed', () => local((one) => one.query(add(0)).then(() => Promise.reject(BROKEN)))],
      ['serializable', () => local((one) => one.query(add(0)).then(() => one.query(add(0))), 'SERIALIZABLE')]
    ] as const
    let id = 0
    for (const run of [commit, join])
      for (const [level, fail] of failures)
        await run(async () => {
          await t.throwsAsync(fail)
          await pool.query(add(++id))
          const settings =
            "SELECT current_setting('transaction_isolation') AS level, current_setting('lock_timeout') AS wait"
          t.deepEqual(rowsOf(await pool.query(settings)), [{ level, wait: '7s' }])
        })
    t.deepEqual(await entries(), [1, 2, 3, 4, 5, 6])
    t.is((await sql('SELECT * FROM tcc_fence_log WHERE status = 2')).length, 6)
  },
  'postgres'
)

xaTest(
  'a branch does not begin again after phase two has taken its fence row',
  async (t, { service, entries }) => {
    const [{ api, pool, local, begin, branches }, other] = [await service(), await service()]
    const overtaken = api.join(await begin(), async () => {
      await local(async (one) => {
        await one.query(`${add(1)}, (1)`).catch(ignore)
        t.is(await other.resource.rollback(branches[0]!, ''), 'done')
        throw BROKEN
      }).catch(ignore)
      await pool.query(add(2)).catch(ignore)
    })
    await t.throwsAsync(overtaken, { code: 'SEATA_ROLLBACK_ONLY' })
    t.deepEqual(await entries(), [])
  },
  'postgres'
)

xaTest('the savepoints of the first local transaction end with it', async (t, { service, entries }) => {
  const { commit, local } = await service()
  await commit(async () => {
    await local(async (one) => {
      for (const sql of [add(1), 'SAVEPOINT a', add(2)]) await one.query(sql)
    })
    await t.throwsAsync(
      local((one) => one.query('ROLLBACK TO SAVEPOINT a')),
      { message: /savepoint.*does not exist/i }
    )
  })
  t.deepEqual(await entries(), [1, 2])
})

xaTest(
  'a first local transaction that has failed is no success either',
  async (t, { service, entries }) => {
    const { commit, onConnection } = await service()
    const careless = async (one: any) => {
      for (const sql of ['BEGIN', add(2), add(2)]) await one.query(sql).catch(ignore)
      await t.throwsAsync(one.query('SAVEPOINT a'), { code: '25P02' })
      await t.throwsAsync(one.query('COMMIT'), { code: 'SEATA_LOCAL_TRANSACTION_LOST' })
    }
    await t.throwsAsync(
      commit(() => onConnection(careless)),
      { code: 'SEATA_ROLLED_BACK' }
    )
    t.deepEqual(await entries(), [])
  },
  'postgres'
)

xaTest(
  'the rollback of the first local transaction leaves another one its snapshot',
  async (t, { service, sql, stock }) => {
    const { commit, onConnection } = await service()
    async function overlap(first: any, second: any) {
      for (const one of [first, second]) await one.query('BEGIN ISOLATION LEVEL REPEATABLE READ')
      await first.query('SELECT * FROM entry')
      const [{ free }] = rowsOf(await second.query('SELECT free FROM stock WHERE id = 1'))
      await sql('UPDATE stock SET free = 5 WHERE id = 1')
      await first.query('ROLLBACK')
      await second.query(`UPDATE stock SET free = ${free - 1} WHERE id = 1`)
      await second.query('COMMIT')
    }
    const order = commit(() => onConnection((first) => onConnection((second) => overlap(first, second))))
    await t.throwsAsync(order, { code: '40001' })
    t.deepEqual(await stock(), [5, 10])
  },
  'postgres'
)

xaTest(
  'the first local transaction can use a savepoint while a second one is open',
  async (t, { service, entries }) => {
    const { pool, commit, local } = await service()
    await commit(async () => {
      await local(async (first) => {
        await first.query(add(1))
        await local(async (second) => {
          await second.query(take(1))
          for (const sql of ['SAVEPOINT a', add(2), 'RELEASE SAVEPOINT a']) await first.query(sql)
        })
      })
      await pool.query(add(3))
    })
    t.deepEqual(await entries(), [1, 2, 3])
  }
)

xaTest(
  'a read-only mode ends with its statement or local transaction, whether that is the first or the last',
  async (t, { service, entries }) => {
    const { pool, commit, local } = await service()
    const ban = (one: any) => one.query("SELECT set_config('transaction_read_only', 'on', true)")
    let id = 0
    for (const read of [() => local(ban), () => ban(pool)]) {
      await commit(() => read().then(() => pool.query(add(++id))))
      await commit(() => pool.query(add(++id)).then(read))
    }
    t.deepEqual(await entries(), [1, 2, 3, 4])
  },
  'postgres'
)

xaTest('a local transaction can roll back after an inner one has only read', async (t, { service, entries }) => {
  const { pool, commit, local } = await service()
  await commit(async () => {
    const failing = local(async (outer) => {
      await outer.query(add(1))
      await local((inner) => inner.query('SELECT 1'))
      throw BROKEN
    })
    await t.throwsAsync(failing, { is: BROKEN })
    await pool.query(add(2))
  })
  t.deepEqual(await entries(), [2])
})
