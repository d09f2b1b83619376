// The program of a gateway in front of the chain. With `plain`, it is like the README's, which has no client.
import proxy from '@fastify/http-proxy'
import replyFrom from '@fastify/reply-from'
import Fastify from 'fastify'
import seataClient from '../../../plugin/client/index.ts'
import seata from '../../../plugin/index.ts'
import type { Setup } from './order.ts'

const { server, origins } = JSON.parse(process.argv[2]!) as Setup
const upstream = origins.orders
const app = Fastify({ pluginTimeout: 0 })
if (process.argv[3] === 'plain') {
  await app.register(seata, { host: '127.0.0.1', port: 0, kv: 'memory:', routes: 'none' })
  await app.register(proxy, { upstream, prefix: '/plain' })
} else {
  await app.register(seataClient, { servers: [server], applicationId: 'front', propagateTo: [upstream] })
  await app.register(
    proxy,
    app.seata.proxied({ upstream, prefix: '/proxied' }, { commitIf: 'status', methods: ['POST'] })
  )
  await app.register(async (scope) => {
    await scope.register(replyFrom, { base: upstream })
    scope.post('/from', { config: { transaction: true } }, (_request, reply) => reply.from('/'))
  })
}
console.log(`listening on ${await app.listen({ host: '127.0.0.1', port: 0 })}`)
