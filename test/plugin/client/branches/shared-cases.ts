// Statements on our own tables that share one statement must each get what they would get alone.
import { mock } from 'node:test'
import type { ExecutionContext } from 'ava'
import pg from 'pg'
import { statementsOf } from '../../../../plugin/client/branches/fence/statements.ts'
import type { Queries } from '../../../../plugin/client/databases/database.ts'
import { databaseOf } from '../../../../plugin/client/databases/databases.ts'
import { MAX_SHARED } from '../../../../plugin/client/databases/shared-statements.ts'
import { eventually } from '../../../support/eventually.ts'
import { runs } from '../../../support/runs.ts'
import { random } from '../../../tc-core/core/random.ts'
import { databaseTest, postgresTest, type TestDatabase } from './drivers.ts'

const insert = (table: string) => `INSERT INTO ${table} (id, state) VALUES (?, ?)`
const update = (table: string) => `UPDATE ${table} SET state = ? WHERE id = ? AND state = ?`
const select = (table: string) => `SELECT state, id FROM ${table} WHERE id = ?`
const resultOf = (result: Promise<unknown>) => result.catch(({ code }) => code)

async function open(t: ExecutionContext, database: TestDatabase, size = 4) {
  for (const table of ['a', 'b'])
    await database.sql(`CREATE TABLE ${table} (id VARCHAR(12) PRIMARY KEY, state SMALLINT)`)
  const pool = database.pool(size)
  const own = databaseOf(pool)
  const rows = (table: string) => own.query(`SELECT id, state FROM ${table} ORDER BY id`)
  async function lock(sql: string): Promise<() => Promise<unknown>> {
    const client = new pg.Client(database.url)
    t.teardown(() => client.end())
    await client.connect()
    await client.query(`BEGIN; ${sql}`)
    return () => client.query('COMMIT')
  }
  return { pool, own, shared: own.shared, rows, lock, trips: mock.method(own, 'briefly').mock }
}

postgresTest(
  'concurrent statements commit as one, up to a limit, and a lone one is sent as it is',
  async (t, database) => {
    const { own, shared, trips } = await open(t, database)
    const ids = Array.from({ length: MAX_SHARED + 2 }, (_, i) => `${i}`)
    t.deepEqual(
      await Promise.all(ids.map((id) => shared.change(insert('a'), [id, 0]))),
      ids.map(() => 1)
    )
    t.deepEqual(
      await Promise.all(ids.map((id) => shared.change(update('a'), [1, id, 0]))),
      ids.map(() => 1)
    )
    t.deepEqual(
      await Promise.all(ids.map((id) => shared.query(select('a'), [id]))),
      ids.map((id) => [[1, id]])
    )
    t.is(trips.callCount(), 6)
    t.deepEqual(await own.query('SELECT COUNT(*)::int FROM a GROUP BY xmin::text ORDER BY 1'), [[2], [MAX_SHARED]])
    t.deepEqual(await shared.query('SELECT current_query() FROM a WHERE id = ?', ['1']), [
      ['SELECT current_query() FROM a WHERE id = $1']
    ])
  }
)

postgresTest('statements that wait for a connection are joined by later ones', async (t, database) => {
  const { pool, own, shared } = await open(t, database, 1)
  const client = await pool.connect()
  const first = shared.change(insert('a'), ['first', 0])
  await eventually(() => pool.waitingCount === 1)
  const second = shared.change(insert('a'), ['second', 0])
  client.release()
  await Promise.all([first, second])
  t.deepEqual(await own.query('SELECT COUNT(DISTINCT xmin::text)::int FROM a'), [[1]])
})

postgresTest('a locked row and an open insert hold up no other row', async (t, database) => {
  const { own, shared, rows, lock } = await open(t, database)
  for (const id of ['free', 'locked']) await own.change(insert('a'), [id, 0])
  const commit = await lock("UPDATE a SET state = 7 WHERE id = 'locked'; INSERT INTO a VALUES ('taken', 7)")
  const [locked, free] = ['locked', 'free'].map((id) => shared.change(update('a'), [1, id, 0]))
  const [taken, added] = ['taken', 'new'].map((id) => resultOf(shared.change(insert('a'), [id, 1])))
  t.deepEqual([await free, await added, await shared.change(update('a'), [2, 'new', 1])], [1, 1, 1])
  await commit()
  t.deepEqual([await locked, await taken], [0, '23505'])
  t.deepEqual(Object.fromEntries(await rows('a')), { free: 1, locked: 7, new: 2, taken: 7 })
  t.deepEqual(await own.query('SHOW lock_timeout'), [['0']])
})

postgresTest('a shared statement that may have committed is not repeated', async (t, database) => {
  const { pool, shared, rows, trips } = await open(t, database, 1)
  const client = await pool.connect()
  const { query } = client
  const lose = (...args: unknown[]) => query.apply(client, args).then(() => Promise.reject({ code: 'EPIPE' }))
  mock.method(client, 'query', lose, { times: 1 })
  client.release()
  const results = ['x', 'y'].map((id) => resultOf(shared.change(insert('a'), [id, 0])))
  t.deepEqual([await Promise.all(results), trips.callCount()], [['EPIPE', 'EPIPE'], 1])
  t.is((await rows('a')).length, 2)
})

postgresTest('two statements that commit together are shared, and fail, as a pair', async (t, database) => {
  const { shared, rows, trips } = await open(t, database)
  const pair = ([a, b]: string) => resultOf(shared.change(insert('b'), [b!, 2], { sql: insert('a'), values: [a!, 1] }))
  t.deepEqual([await Promise.all(['pq', 'rs'].map(pair)), trips.callCount()], [[1, 1], 1])
  t.deepEqual(await Promise.all(['px', 'xq', 'tu'].map(pair)), ['23505', '23505', 1])
  t.deepEqual([`${await rows('a')}`, `${await rows('b')}`], ['p,1,r,1,t,1', 'q,2,s,2,u,2'])
})

postgresTest(
  'shared statements read only their own rows, behind a view and with old statistics',
  async (t, database) => {
    const { pool, shared } = await open(t, database, 1)
    const fill = "INSERT INTO tcc_fence_log SELECT i, i, 'a', 1, now(), now() FROM generate_series(1, 20000) AS i"
    await database.sql(`ALTER TABLE seata.tcc_fence_log SET (autovacuum_enabled = off); ${fill}`)
    for (const sql of ['DELETE FROM tcc_fence_log', 'VACUUM (ANALYZE, TRUNCATE off) seata.tcc_fence_log', fill])
      await database.sql(sql)
    const { prepared, update, lease } = statementsOf('postgres', 'public.tcc_fence_log')
    const ids = Array.from({ length: 50 }, (_, i) => `${i + 1}`)
    // The counts of the open transaction are exact at once.
    await pool.query('BEGIN')
    for (const id of [ids.slice(0, 2), ids.slice(2)]) {
      await Promise.all(id.map((one) => shared.query(prepared, [one])))
      await Promise.all(id.map((one) => shared.change(lease, [one, one, 1])))
      await Promise.all(id.map((one) => shared.change(update, [2, one, one, 1])))
    }
    const { rows } = await pool.query(
      "SELECT SUM(pg_stat_get_xact_tuples_returned(oid))::int AS read FROM pg_class WHERE relname LIKE 'tcc_fence_log%'"
    )
    await pool.query('COMMIT')
    t.true(rows[0].read >= 3 * ids.length && rows[0].read < 10 * ids.length, `${rows[0].read} rows were read`)
  }
)

postgresTest(
  'the first statement of a transaction keeps odd texts, also with the native client',
  async (t, database) => {
    const { pool, own, rows } = await open(t, database, 1)
    pool.on('connect', (client: any) => (client.escapeLiteral = undefined))
    const ids = ["'?$&", "\\'); --", 'é😀\\']
    for (const [i, id] of ids.entries()) {
      await own.query(`SET standard_conforming_strings = ${i % 2}`)
      await own.transaction(async () => {}, { sql: insert('a'), values: [id, i] })
    }
    t.deepEqual(
      (await rows('a')).sort((a, b) => Number(a[1]) - Number(b[1])),
      ids.map((id, i) => [id, i])
    )
  }
)

databaseTest('generated statements get the same results, shared or alone', async (t, database) => {
  const { own, shared, rows } = await open(t, database)
  const ids = ['', 'NULL', 'a,b', '"{}\\', "'?$1", 'é😀', 'far too long for its column', ...'pqrstuvwxyz']
  const { below, pick } = random(1)
  for (let round = 0; round < runs(30, 1_000); round++) {
    if (round % 10 === 0) for (const table of ['a', 'b']) await own.change(`DELETE FROM ${table}`)
    // The same statement may come twice. Different ones for one row would depend on their order.
    const kinds = new Map(ids.map((id) => [id, [below(3), below(2), below(2)] as const]))
    const chosen = Array.from({ length: 1 + below(8) }, () => pick(ids))
    const send = async (queries: Queries, table: string, id: string) => {
      const [kind, from, to] = kinds.get(id)!
      if (kind === 0) return queries.change(insert(table), [id, to])
      return kind === 1 ? queries.change(update(table), [to, id, from]) : queries.query(select(table), [id])
    }
    const describe = async (queries: Queries, table: string, id: string) =>
      JSON.stringify([id, await resultOf(send(queries, table, id))])
    const alone: string[] = []
    for (const id of chosen) alone.push(await describe(own, 'a', id))
    t.deepEqual((await Promise.all(chosen.map((id) => describe(shared, 'b', id)))).sort(), alone.sort())
    t.deepEqual(await rows('b'), await rows('a'))
  }
})
