// The service behind the gateways. It makes each order a transaction, and reserves stock with a TCC action.
import { trace } from '@opentelemetry/api'
import Fastify from 'fastify'
import seataClient from 'fastify-seata/client'

const { PORT, GATEWAYS } = process.env
const app = Fastify({ logger: { level: 'warn' } })
await app.register(seataClient, { servers: GATEWAYS.split(','), applicationId: 'orders', nested: 'outside' })

const reserve = app.seata.tcc('stock', {
  fence: false, // in production a pool of pg or mysql2, which guards against repeated and early calls
  prepare: (item) => console.log(`${item}: reserved`),
  commit: (item) => console.log(`${item}: taken from the shelf`),
  rollback: (item) => console.log(`${item}: back on the shelf`)
})

app.post('/orders/:item', { config: { transaction: { name: 'order' } } }, async (request) => {
  await reserve(request.params.item)
  return { xid: request.transaction.xid, traceId: trace.getActiveSpan()?.spanContext().traceId }
})

console.log(`listening on ${await app.listen({ host: '127.0.0.1', port: Number(PORT) })}`)
process.once('SIGTERM', () => app.close())
