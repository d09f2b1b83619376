// A Fastify app with a coordinator, a client and a transactional route. It places two orders and ends.
import Fastify from 'fastify'
import coordinator from 'fastify-seata'
import client from 'fastify-seata/client'

const app = Fastify()
await app.register(coordinator, { port: 0, kv: 'memory:', routes: 'none' })
await app.register(client, { nested: 'outside' })

const reserve = app.seata.tcc('stock', {
  fence: false, // in production a pool of pg or mysql2, which guards against repeated and early calls
  prepare: (count: number) => console.log(`  stock: ${count} reserved`),
  commit: (count) => console.log(`  stock: ${count} taken from the shelf`),
  rollback: (count) => console.log(`  stock: ${count} back on the shelf`)
})

app.post<{ Body: { count: number } }>('/orders', { config: { transaction: { timeout: 10_000 } } }, async (request) => {
  console.log(`order of ${request.body.count} in transaction ${request.transaction.xid}`)
  await reserve(request.body.count)
  if (request.body.count > 3) throw Object.assign(new Error('the payment failed'), { code: 'PAYMENT_FAILED' })
  return { message: 'thank you' } // sent only after the commit
})

for (const count of [3, 5]) {
  const response = await app.inject({ method: 'POST', url: '/orders', body: { count } })
  console.log(response.statusCode, response.json().message)
}
await app.close()
