// Counts the statements that each part of a checkout sends to its database, in both phases. Each is one round trip.
import { mock } from 'node:test'
import Fastify from 'fastify'
import mysql from 'mysql2/promise'
import pg from 'pg'
import client, { migrate } from '../../../plugin/client/index.ts'
import { startApp } from '../../support/app.ts'
import type { TestContext } from '../../support/context.ts'
import { runSql } from '../../support/databases.ts'
import { eventually } from '../../support/eventually.ts'

/** @param url of an empty database */
export async function countRoundTrips(t: TestContext, url: string): Promise<Record<string, number>> {
  const isMysql = url.startsWith('mysql:')
  const pool: any = isMysql ? mysql.createPool(url) : new pg.Pool({ connectionString: url })
  t.teardown(() => pool.end())
  let count = 0
  pool.on(isMysql ? 'connection' : 'connect', (connection: any) => {
    for (const method of isMysql ? ['query', 'execute'] : ['query']) {
      const send = connection[method].bind(connection)
      connection[method] = (...args: unknown[]) => {
        count++
        return send(...args)
      }
    }
  })
  await runSql(url, 'CREATE TABLE stock (id INT PRIMARY KEY, free INT); INSERT INTO stock VALUES (1, 0)')
  await migrate(pool, { mode: 'at' })
  const { app: coordinator, port } = await startApp(t)
  const app = Fastify({ pluginTimeout: 0 })
  t.teardown(() => app.close())
  await app.register(client, { applicationId: 'shop', servers: [`127.0.0.1:${port}`], pool, nested: 'outside' })
  const { seata } = app
  // Periodic work would add its own statements.
  const timers = mock.method(globalThis, 'setInterval', () => ({ unref: () => ({}) }))
  const db = seata.at(pool)
  const charge = seata.step('charge', { effects: 'external', keepResult: true, run: () => 1, compensate() {} })
  const announce = seata.afterCommit('announce', { run() {} })
  app.post('/', { config: { transaction: { idempotency: { scope: () => 'buyer' } } } }, async () => 'ordered')
  await app.ready()
  timers.mock.restore()
  const isSent = async () =>
    (await runSql(url, `SELECT id FROM seata${isMysql ? '_' : '.'}outbox WHERE expires IS NULL`)).length === 0
  const hasEnded = async () => (await coordinator.inject('/api/v1/transactions')).json().items.length === 0
  const ended = () => eventually(hasEnded, 'phase two').then(() => eventually(isSent, 'the message'))
  const parts = {
    select: () => seata.transaction({}, () => db.query('SELECT * FROM stock')),
    step: () => seata.transaction({}, () => charge()).then(ended),
    message: () => seata.transaction({}, () => announce()).then(ended),
    key: () => app.inject({ method: 'POST', url: '/', headers: { 'idempotency-key': String(count) } }),
    plainSelect: () => db.query('SELECT * FROM stock'),
    plainWrite: () => db.query('UPDATE stock SET free = free + 1')
  }
  /** Only phase one. The rollback leaves no work behind that the next part would count. */
  async function countLocal(writes: number): Promise<number> {
    let sent = 0
    async function work(): Promise<never> {
      const connection = await (isMysql ? db.getConnection() : db.connect())
      const before = count
      for (const sql of ['BEGIN', ...Array(writes).fill('UPDATE stock SET free = free + 1'), 'COMMIT'])
        await connection.query(sql)
      sent = count - before
      connection.release()
      throw new Error('counted')
    }
    return seata.transaction({}, work).catch((error) => sent || Promise.reject(error))
  }
  const counts: Record<string, number> = {}
  for (const [name, part] of Object.entries(parts)) {
    // The first run opens connections.
    await part()
    const before = count
    await part()
    counts[name] = count - before
  }
  await countLocal(1)
  return { ...counts, oneLocalWrite: await countLocal(1), threeLocalWrites: await countLocal(3) }
}
