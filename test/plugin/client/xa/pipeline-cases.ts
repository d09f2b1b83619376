// With the option `pipeline` of pg, closing a client waits for its statements. Our time limits must not.
import pg from 'pg'
import { databaseOf } from '../../../../plugin/client/databases/databases.ts'
import { eventually } from '../../../support/eventually.ts'
import { startClient } from '../../../support/node-client.ts'
import { take, xaTest } from './harness.ts'

const HANG = 'SELECT pg_sleep(3600)'

xaTest(
  'a pipelined pool and its copies give up a running statement, and its rows',
  async (t, { url, port, sql }) => {
    const settings = { connectionString: url, pipeline: true }
    const plain = new pg.Pool(settings)
    t.teardown(() => plain.end())
    const hangs = () =>
      eventually(async () => (await sql(`SELECT FROM pg_stat_activity WHERE query = '${HANG}'`)).length > 0, HANG)
    const { api, transactions } = await startClient(t, port)
    const pool = api.xa(plain)
    const order = api.transaction({}, async ({ xid }) => {
      await pool.query(take(1))
      void hangs().then(() => transactions.requests.rollback(xid))
      await pool.query(HANG)
    })
    await t.throwsAsync(order)
    t.deepEqual(await sql(`${take(1)} RETURNING free`), [{ free: 9 }])

    const own = databaseOf(plain).copy(1)
    t.teardown(() => own.close())
    await own.withConnection(async ({ query, destroy }) => {
      await query("SET client_connection_check_interval = '100ms'")
      void hangs().then(destroy)
      await t.throwsAsync(query(HANG), { message: /Connection terminated/ })
    })
  },
  'postgres'
)
