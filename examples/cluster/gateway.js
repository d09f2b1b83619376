// An ordinary API gateway with a login and a proxy. With one plugin, it also serves Seata's clients.
import proxy from '@fastify/http-proxy'
import Fastify from 'fastify'
import seata from 'fastify-seata'

const { GATEWAY_NAME, PORT, TC_PORT, CONSOLE_PORT, NODES, ORDERS_URL, LOGIN_TOKEN, SEATA_CLUSTER } = process.env
const app = Fastify({ logger: { level: 'warn' } })

app.addHook('onRequest', async (request, reply) => {
  if (request.headers.authorization !== `Bearer ${LOGIN_TOKEN}`) return reply.code(401).send({ error: 'log in first' })
})

// Routes the requests of Seata's clients to the nodes. On their own port, its HTTP routes bypass the hook and the proxy.
await app.register(seata, {
  name: GATEWAY_NAME,
  nodes: NODES.split(','),
  cluster: SEATA_CLUSTER,
  port: Number(TC_PORT),
  routesAddress: `127.0.0.1:${CONSOLE_PORT}`
})

await app.register(proxy, { upstream: ORDERS_URL, prefix: '/orders', rewritePrefix: '/orders' })

console.log(`listening on ${await app.listen({ host: '127.0.0.1', port: Number(PORT) })}`)
process.once('SIGTERM', () => app.close())
