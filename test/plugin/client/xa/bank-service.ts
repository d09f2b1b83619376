// A replica of the bank of bank-cases.ts, with its own peer. It books the second half of a transfer in a call to itself.
import Fastify from 'fastify'
import mysql from 'mysql2/promise'
import pg from 'pg'
import client from '../../../../plugin/client/index.ts'
import coordinator from '../../../../plugin/index.ts'

const { STORE, LEDGERS } = process.env
const ignore = () => {}
const app = Fastify({ pluginTimeout: 0 })
await app.register(coordinator, { kv: STORE!, peers: true, host: '127.0.0.1', port: 0, routes: 'none' })
await app.register(client, { applicationId: 'bank', trust: () => true })
const ledgers: any[] = LEDGERS!
  .split(',')
  .map((url) =>
    app.seata.xa(
      url.startsWith('mysql')
        ? mysql.createPool(url)
        : new pg.Pool({ connectionString: url }).on('error', ignore).on('connect', (one) => one.on('error', ignore))
    )
  )

/** Only the lock of the account keeps its balance from becoming negative. */
async function book({ ledger, id, account, amount }: any): Promise<void> {
  const one = await (ledgers[ledger].connect?.() ?? ledgers[ledger].getConnection())
  try {
    await one.query('BEGIN')
    await one.query(`SELECT id FROM account WHERE id = ${account} FOR UPDATE`)
    // After a restart of MySQL, a prepared branch locks only the rows that it has changed.
    if (!ledgers[ledger].connect) await one.query(`UPDATE account SET version = version + 1 WHERE id = ${account}`)
    const result = await one.query(`SELECT SUM(amount) AS sum FROM entry WHERE account = ${account}`)
    const balance = Number((result.rows ?? result[0])[0].sum) + amount
    if (balance < 0) throw new Error('overdrawn')
    await one.query(
      `INSERT INTO entry (id, account, amount, balance) VALUES (${id}, ${account}, ${amount}, ${balance})`
    )
    await one.query('COMMIT')
  } catch (error) {
    await one.query('ROLLBACK')
    throw error
  } finally {
    one.release()
  }
}

app.post('/book', { config: { transaction: { propagation: 'supports', independent: true } } }, ({ body }) => book(body))
app.post('/transfer', { config: { transaction: { timeout: 8000 } } }, async ({ body }: any) => {
  await book({ ...body, ledger: 0 })
  const payload = { ...body, ledger: 1, amount: -body.amount }
  const { statusCode } = await app.inject({ method: 'POST', url: '/book', headers: app.seata.headers(), payload })
  if (body.diesPrepared && statusCode === 200) process.kill(process.pid, 'SIGKILL')
  if (statusCode !== 200 || body.fails) throw new Error('refused')
})
console.log(await app.listen({ host: '127.0.0.1', port: 0 }))
