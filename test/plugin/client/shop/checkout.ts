// The order of docs/tutorials/checkout.md in one process, for counting its cost on PostgreSQL.
import { randomUUID } from 'node:crypto'
import Fastify from 'fastify'
import pg from 'pg'
import client, { migrate } from '../../../../plugin/client/index.ts'
import { ourSagas } from '../../../bench/order/sagas.ts'
import type { Saga } from '../../../bench/order/shapes.ts'
import type { TestContext } from '../../../support/context.ts'
import type { SqlServer } from '../../../support/sql-server.ts'

const ITEMS = 1000

interface Options {
  readonly mode: 'xa' | 'at'
  /** The coordinator's. */
  readonly port: number
}

export async function startCheckout(t: TestContext, server: SqlServer, { mode, port }: Options) {
  async function open(schema: string): Promise<pg.Pool> {
    const pool = new pg.Pool({ connectionString: await server.createDatabase(), idleTimeoutMillis: 0 }).on(
      'error',
      () => {}
    )
    t.teardown(() => pool.end())
    await pool.query(schema)
    await migrate(pool, { mode })
    return pool
  }
  let stock = await open(`CREATE TABLE stock (item INT PRIMARY KEY, free INT, price INT);
    INSERT INTO stock SELECT n, 1e9, 5 FROM generate_series(0, ${ITEMS}) n; ANALYZE stock`)
  let orders = await open('CREATE TABLE orders (id TEXT PRIMARY KEY, item INT, price INT)')
  const app = Fastify({ pluginTimeout: 0 })
  t.teardown(() => app.close())
  await app.register(client, { applicationId: 'shop', pool: orders, trust: () => true, servers: [`127.0.0.1:${port}`] })
  const wrap = (pool: pg.Pool) => (mode === 'xa' ? app.seata.xa(pool) : app.seata.at(pool))
  stock = wrap(stock)
  orders = wrap(orders)
  const charge = app.seata.step('charge', { effects: 'external', nested: 'outside', run() {}, compensate() {} })
  const confirm = app.seata.afterCommit('confirm', { run() {} })
  app.post('/take/:item', { config: { transaction: { propagation: 'mandatory' } } }, async ({ params }: any) => {
    await stock.query('UPDATE stock SET free = free - 1 WHERE item = $1 AND free > 0', [params.item])
    return (await stock.query('SELECT price FROM stock WHERE item = $1', [params.item])).rows[0]
  })
  app.post(
    '/orders/:item',
    { config: { transaction: { idempotency: { scope: () => 7 } } } },
    async ({ params }: any, reply) => {
      const taken = await app.inject({
        method: 'POST',
        url: `/take/${params.item}`,
        headers: app.seata.headers()
      })
      if (taken.statusCode !== 200) return reply.code(taken.statusCode).send()
      await orders.query('INSERT INTO orders VALUES ($1, $2, $3)', [randomUUID(), params.item, taken.json().price])
      await charge()
      await confirm()
      return {}
    }
  )
  await app.ready()
  /** Resolves with the status. */
  return async (item: number) =>
    (await app.inject({ method: 'POST', url: `/orders/${item}`, headers: { 'idempotency-key': randomUUID() } }))
      .statusCode
}

/** One saga of the benchmark. The result places an order with this id, and resolves with the status. */
export async function startSagas(t: TestContext, server: SqlServer, port: number, name: string) {
  const pool = new pg.Pool({ connectionString: await server.createDatabase() }).on('error', () => {})
  t.teardown(() => pool.end())
  await pool.query('CREATE TABLE steps (id BIGINT PRIMARY KEY, state INT)')
  await migrate(pool, { mode: 'xa' })
  const app = Fastify({ pluginTimeout: 0 })
  t.teardown(() => app.close())
  await app.register(client, { applicationId: 'shop', pool, nested: 'outside', servers: [`127.0.0.1:${port}`] })
  const saga = ourSagas(app, app.seata.xa(pool), '$1')[name as Saga]!
  app.post('/', { config: { transaction: { idempotency: { scope: () => 7 } } } }, async ({ body }: any) => {
    await saga(body)
    return {}
  })
  await app.ready()
  return async (id: number) => {
    const headers = name === 'checkout' ? { 'idempotency-key': randomUUID() } : {}
    return (await app.inject({ method: 'POST', url: '/', headers, body: { id } })).statusCode
  }
}
