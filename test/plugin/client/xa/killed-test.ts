// A user's test that is killed while its XA branch is prepared. Its coordinator dies with it.
import Fastify from 'fastify'
import mysql from 'mysql2/promise'
import pg from 'pg'
import client from '../../../../plugin/client/index.ts'
import coordinator from '../../../../plugin/index.ts'

const url = process.argv[2]!
const app = Fastify()
await app.register(coordinator, { port: 0, kv: 'memory:', routes: 'none' })
await app.register(client)
const pool = url.startsWith('mysql') ? mysql.createPool(url) : new pg.Pool({ connectionString: url })
const db: { query(sql: string): Promise<unknown> } = app.seata.xa(pool)
app.post('/take', { config: { transaction: true } }, async () => {
  await db.query('UPDATE stock SET free = free - 1')
})
await app.ready()
await app.seata.transaction({ timeout: 600_000 }, async () => {
  await app.inject({ method: 'POST', url: '/take', headers: app.seata.headers() })
  process.kill(process.pid, 'SIGKILL')
})
