// The shop's order service: takes stock with automatic rollback, records the order with a TCC action, and calls the payment and shipping services.
import Fastify from 'fastify'
import pg from 'pg'
import seataClient, { migrate } from '../../plugin/client/index.ts'
import { startTracing } from './tracing.ts'

export interface Order {
  readonly order: string
  readonly customer: number
  readonly item: number
  readonly quantity: number
  readonly address: string
}

const { PORT, COORDINATOR, DATABASE_URL, PAYMENT_URL, SHIPPING_URL } = process.env
const PRICE = 7
const RISKY_QUANTITY = 10
startTracing('orders')

const pool = new pg.Pool({ connectionString: DATABASE_URL })
const app = Fastify({ logger: { level: 'warn' } })
await app.register(seataClient, {
  servers: [COORDINATOR!],
  applicationId: 'orders',
  pool,
  propagateTo: [PAYMENT_URL!, SHIPPING_URL!],
  // Only the gateway is meant to reach this service. In production, check a token or a client certificate here.
  trust: (request) => request.ip === '127.0.0.1'
})

pool.on('error', (error) => app.log.warn(error, 'a connection to PostgreSQL broke'))
await pool.query(`
  CREATE TABLE IF NOT EXISTS stock (item int PRIMARY KEY, available int NOT NULL, updated_at timestamptz);
  CREATE OR REPLACE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.updated_at = now(); RETURN NEW; END';
  DO $$ BEGIN CREATE TRIGGER touch BEFORE UPDATE ON stock FOR EACH ROW EXECUTE FUNCTION touch(); EXCEPTION WHEN duplicate_object THEN END $$;
  CREATE TABLE IF NOT EXISTS mails (key text PRIMARY KEY, "order" text NOT NULL);
  CREATE TABLE IF NOT EXISTS orders (id text PRIMARY KEY, quantity int NOT NULL, confirmed boolean NOT NULL);
  INSERT INTO stock SELECT item, 10000 FROM generate_series(1, 20) item ON CONFLICT DO NOTHING`)
await migrate(pool, { mode: 'at', adaptTriggers: true })

const refusal = (statusCode: number, message: string) => Object.assign(new Error(message), { statusCode })

/** Whatever a global transaction changes through this pool is undone with it. */
const db = app.seata.at(pool)

async function takeStock({ item, quantity }: Order): Promise<void> {
  const sql = 'UPDATE stock SET available = available - $2 WHERE item = $1 AND available >= $2'
  if ((await db.query(sql, [item, quantity])).rowCount === 0) throw refusal(422, 'sold out')
}

/** A TCC action, because an order must not look confirmed before the decision. */
const record = app.seata.tcc('order', {
  effects: 'local',
  nested: 'outside',
  async prepare({ order, quantity }: Order, { client }) {
    const sql = 'INSERT INTO orders VALUES ($1, $2, false) ON CONFLICT DO NOTHING'
    if ((await client.query(sql, [order, quantity])).rowCount === 0) throw refusal(400, 'this order exists already')
  },
  async commit({ order }, { client }) {
    await client.query('UPDATE orders SET confirmed = true WHERE id = $1', [order])
  },
  async rollback({ order }, { client }) {
    await client.query('DELETE FROM orders WHERE id = $1', [order])
  }
})

/** A table stands in for the mail server. The key makes a second delivery harmless. */
const confirm = app.seata.afterCommit('confirmation', {
  run: (order: string, { key }) => pool.query('INSERT INTO mails VALUES ($1, $2) ON CONFLICT DO NOTHING', [key, order])
})

/** The client adds the XID, because the origin is in `propagateTo`. */
async function post(url: string, body: object, signal: AbortSignal): Promise<void> {
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify(body), signal })
  await response.arrayBuffer()
  if (!response.ok) throw refusal(response.status, `${new URL(url).pathname} answered ${response.status}`)
}

const text = { type: 'string', minLength: 1, maxLength: 64 }
const count = { type: 'integer', minimum: 1, maximum: 1000 }
const properties = { order: text, customer: count, item: count, quantity: count, address: text }
const schema = { body: { type: 'object', properties, required: Object.keys(properties), additionalProperties: false } }

app.post<{ Body: Order }>(
  '/orders',
  { schema, config: { transaction: { propagation: 'mandatory' } } },
  async (request, reply) => {
    const { order, customer, quantity, address } = request.body
    const { xid, signal } = request.transaction
    await record(request.body)
    await takeStock(request.body)
    await post(`${SHIPPING_URL}/shipments`, { order, address }, signal)
    await post(`${PAYMENT_URL}/payments`, { order, customer, amount: quantity * PRICE }, signal)
    await confirm(order)
    // The check comes last so that the example has an order that all three services must undo.
    if (quantity > RISKY_QUANTITY) return reply.code(422).send({ xid, message: 'refused by the risk check' })
    return reply.code(201).send({ xid, message: 'thank you' })
  }
)

app.get('/books', async () => ({
  stock: (await pool.query('SELECT * FROM stock ORDER BY item')).rows,
  mails: (await pool.query('SELECT * FROM mails')).rows,
  orders: (await pool.query('SELECT id AS order, quantity, confirmed FROM orders')).rows
}))

await app.listen({ host: '127.0.0.1', port: Number(PORT) })
console.log(`listening on ${PORT}`)
