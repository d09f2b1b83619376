// SQL at the edge of a transaction: during its commit, and in streams that outlive its work.
import { once } from 'node:events'
import type { Readable } from 'node:stream'
import { fenceSql } from '../../../../plugin/client/index.ts'
import { MAX_READ_AHEAD_BYTES } from '../../../../plugin/client/wrapping/row-flow.ts'
import { atTest } from './harness.ts'

const AUDIT = 'CREATE TABLE audit (id INT PRIMARY KEY)'

atTest('SQL during and after a commit runs outside, unless the commit fails', async (t, { migrate, service, sql }) => {
  await migrate(AUDIT)
  const { api, pool, onConnection, transactions } = await service()
  let id = 0
  for (const isRefused of [false, true]) {
    const results: Promise<unknown>[] = []
    const write = (on: any) =>
      results.push(
        on.query(`INSERT INTO audit VALUES (${id++})`).then(
          () => 'written',
          ({ code }: any) => code
        )
      )
    await onConnection((connection) =>
      api
        .transaction({}, async (transaction) => {
          if (isRefused) await transactions.requests.rollback(transaction.xid)
          const committed = transaction.commit()
          write(pool)
          write(connection)
          await committed.finally(() => write(pool))
        })
        .catch(() => {})
    )
    t.deepEqual(await Promise.all(results), Array(3).fill(isRefused ? 'SEATA_TRANSACTION_ENDED' : 'written'))
  }
  t.is((await sql('SELECT id FROM audit')).length, 3)
})

atTest(
  'a stream that nobody reads before the decision frees its connection',
  async (t, { migrate, service }) => {
    await migrate(`${AUDIT}; INSERT INTO audit VALUES ${Array.from({ length: 1000 }, (_, id) => `(${id})`)}`)
    const { api, pool, rollBack } = await service({ size: 1 })
    async function paused(bytes: number): Promise<Readable> {
      const stream = pool.pool.query(`SELECT REPEAT('x', ${bytes}) FROM audit`).stream({ highWaterMark: 1 })
      await once(stream, 'result')
      return stream
    }
    t.is(await rollBack(() => paused(200)), 'rolledBack')
    await t.throwsAsync(
      api.transaction({}, () => paused(MAX_READ_AHEAD_BYTES >> 9)),
      { code: 'SEATA_ROLLED_BACK', message: /too many rows/ }
    )
    t.is((await (await api.transaction({}, () => paused(200))).toArray()).length, 1000)
  },
  'mysql'
)

atTest(
  'a step with local effects may read beside its client, but not write',
  async (t, { migrate, service, dialect }) => {
    await migrate(`${AUDIT}; ${fenceSql(dialect)}`)
    const { api, pool, rollBack } = await service()
    const run = (sql: string) => pool.query(sql).then(() => Promise.reject(new Error('declined')))
    const step = api.step('step', { fence: pool, effects: 'local', nested: 'outside', run, compensate: () => t.fail() })
    const attempt = (sql: string, message: RegExp) => rollBack(() => t.throwsAsync(step(sql), { message }))
    t.is(await attempt("SELECT '; delete it' FROM audit FOR UPDATE", /declined/), 'rolledBack')
    t.is(await attempt('INSERT INTO audit VALUES (1)', /effects of step must be 'external'/), 'rolledBack')
  }
)
