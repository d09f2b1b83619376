// The shop's edge: a proxy that puts each order into a global transaction, and makes it safe to repeat.
import proxy from '@fastify/http-proxy'
import Fastify from 'fastify'
import pg from 'pg'
import seataClient from '../../plugin/client/index.ts'
import { startTracing } from './tracing.ts'

const { PORT, COORDINATOR, DATABASE_URL, ORDERS_URL } = process.env
startTracing('gateway')

const app = Fastify({ logger: { level: 'warn' } })
await app.register(seataClient, { servers: [COORDINATOR!], applicationId: 'gateway' })

const pool = new pg.Pool({ connectionString: DATABASE_URL })
pool.on('error', (error) => app.log.warn(error, 'a connection to PostgreSQL broke'))
// In production, the scope is the customer who has logged in.
const idempotency = { pool, scope: () => 'everybody' }

// The proxy decides. The order service reports every failure in its status.
const orders = { upstream: ORDERS_URL!, prefix: '/orders', rewritePrefix: '/orders', httpMethods: ['POST'] }
await app.register(
  proxy,
  app.seata.proxied(orders, { commitIf: 'status', name: 'order', methods: ['POST'], timeout: 30_000, idempotency })
)

await app.listen({ host: '127.0.0.1', port: Number(PORT) })
console.log(`listening on ${PORT}`)
