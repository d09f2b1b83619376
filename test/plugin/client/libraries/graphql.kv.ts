// Mutations on real GraphQL servers: no work of a failed one stays, and its answer shows none as done.
import { createRequire } from 'node:module'
import { join } from 'node:path'
import proxy from '@fastify/http-proxy'
import { longUnless } from '../../../support/long-test.ts'
import { createService, HOUR_MS, sharedCoordinator, TRANSACTIONAL } from '../routes/service.ts'
import { install } from './install.ts'

const server = sharedCoordinator()
const typeDefs = `type Query { good: Int, bad: Int }
  type Receipt { id: Int, bad: Int }
  type Mutation { pay: Receipt, bad: Int }`

const loader = async (...names: Parameters<typeof install>) =>
  createRequire(join(await install(...names), 'package.json'))

const SERVERS: Record<string, (app: any, resolvers: object) => Promise<unknown>> = {
  async mercurius(app, resolvers) {
    const mercurius = (await loader('mercurius', 'graphql'))('mercurius')
    await app.register(mercurius, { schema: typeDefs, resolvers, additionalRouteOptions: TRANSACTIONAL })
  },
  async 'Apollo Server'(app, resolvers) {
    const require = await loader('@apollo/server', '@as-integrations/fastify', 'graphql')
    const apollo = new (require('@apollo/server').ApolloServer)({
      typeDefs,
      resolvers,
      stopOnTerminationSignals: false
    })
    await apollo.start()
    app.post('/graphql', TRANSACTIONAL, require('@as-integrations/fastify').fastifyApolloHandler(apollo))
  },
  async Yoga(app, resolvers) {
    const require = await loader('graphql-yoga', '@graphql-yoga/plugin-defer-stream', 'graphql')
    const { createSchema, createYoga } = require('graphql-yoga')
    const plugins = [require('@graphql-yoga/plugin-defer-stream').useDeferStream()]
    const yoga = createYoga({ schema: createSchema({ typeDefs, resolvers }), plugins, logging: false })
    app.addContentTypeParser('multipart/form-data', (_: unknown, __: unknown, done: any) => done(null))
    app.post('/graphql', TRANSACTIONAL, async (request: unknown, reply: any) => {
      const response = await yoga.handleNodeRequestAndResponse(request, reply, {})
      response.headers.forEach((value: string, name: string) => void reply.header(name, value))
      return reply.code(response.status).send(response.body)
    })
  }
}

for (const [name, serve] of Object.entries(SERVERS))
  for (const isProxied of [false, true])
    longUnless(name === 'mercurius' && !isProxied)(
      `${name}${isProxied ? ', joined behind a proxy' : ''}`,
      async (t) => {
        const { app, work, fate, xids, listen } = await createService(
          t,
          server(),
          { trust: () => true },
          { logger: false }
        )
        const bad = () => Promise.reject(new Error('declined'))
        const pay = () => work().then(() => ({ id: 1 }))
        await serve(app, { Query: { good: () => 1, bad }, Mutation: { pay, bad }, Receipt: { bad } })
        let origin = await listen()
        if (isProxied) {
          const edge = await createService(t, server())
          const options = edge.app.seata.proxied(
            { upstream: origin, destroyAgent: true },
            { commitIf: 'status', methods: ['POST'], timeout: HOUR_MS }
          )
          await edge.app.register(proxy, options)
          origin = await edge.listen()
        }
        async function ask(query: string, init: RequestInit = {}) {
          const before = xids.length
          const json = { headers: { 'content-type': 'application/json' }, body: JSON.stringify({ query }) }
          const response = await fetch(`${origin}/graphql`, { method: 'POST', ...(init.body ? init : json) })
          const { data, errors = [] } = (await response.json()) as any
          return [response.status, data, errors.length, xids.length > before ? await fate(before) : 'no work']
        }
        t.deepEqual(await ask('mutation { pay { id } }'), [200, { pay: { id: 1 } }, 0, 'committed'])
        t.deepEqual(await ask('mutation { pay { id } bad }'), [200, null, 1, 'rolled back'])
        t.deepEqual(await ask('{ good bad }'), [200, { good: 1, bad: null }, 1, 'no work'])
        if (name !== 'Yoga') return
        const deferred = JSON.stringify({ query: 'mutation { pay { id ... @defer { bad } } }' })
        for (const accept of ['multipart/mixed', 'text/event-stream']) {
          const headers = { accept, 'content-type': 'application/json' }
          t.deepEqual(await ask('', { headers, body: deferred }), [200, null, 1, 'rolled back'], accept)
        }
        const upload = new FormData()
        upload.set('operations', JSON.stringify({ query: 'mutation { pay { id } bad }' }))
        upload.set('map', '{}')
        t.deepEqual(await ask('', { body: upload }), [200, null, 1, 'rolled back'])
      }
    )
