// The shop's edge: a proxy that puts each order into a global transaction.
import proxy from '@fastify/http-proxy'
import Fastify from 'fastify'
import seataClient from '../../plugin/client/index.ts'
import { startTracing } from './tracing.ts'

const { PORT, COORDINATOR, ORDERS_URL } = process.env
startTracing('gateway')

const app = Fastify({ logger: { level: 'warn' } })
await app.register(seataClient, { servers: [COORDINATOR!], applicationId: 'gateway' })

const orders = { upstream: ORDERS_URL!, prefix: '/orders', rewritePrefix: '/orders', httpMethods: ['POST'] }
await app.register(proxy, app.seata.proxied(orders, { name: 'order', timeout: 30_000 }))

await app.listen({ host: '127.0.0.1', port: Number(PORT) })
console.log(`listening on ${PORT}`)
