// Goes through every route of every HTTP server: each checks its caller before it reads a body, and has a limit, a content type and a schema for it.
import type { ExecutionContext } from 'ava'
import Fastify, { type FastifyInstance } from 'fastify'
import { configure } from '../../../../plugin/config/config.ts'
import seata from '../../../../plugin/index.ts'
import { createApp } from '../../../../plugin/server/http.ts'
import { startNode } from '../../../../plugin/server/node-command.ts'
import { eventually } from '../../../support/eventually.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { startJava } from '../../backend/java-server.ts'
import { accessFile, bearer, TOKENS } from '../access-files.ts'
import { portOf, send } from '../http.ts'

const KEY = 'a key of the cluster, long enough to count'
const PREFIX = '/:organization/seata'
const JSON_TYPE = { 'content-type': 'application/json' }
const MAX_BODY_BYTES = 2 * 1024 * 1024
/** The routes that need no login. */
const OPEN = /^(\w+ \/(health|ui|ui\/.*|api\/v1\/auth\/(?!tickets|logouts).*))$/
/** The routes that drop their body, or leave its check to a node. */
const WITHOUT_SCHEMA =
  /^(DELETE \/api\/v1\/auth\/session|\w+ \/(api\/v1\/console|nodes)\/.*|POST \/metadata\/v1\/changeCluster)$/

interface Route {
  readonly port: number
  readonly method: string
  /** A path that matches it. */
  readonly path: string
  /** Method and path as it is defined, without the prefix. */
  readonly name: string
  readonly hasBody: boolean
  readonly hasSchema: boolean
  readonly bodyLimit: number | undefined
}

/** Call this before the routes are added, and the result when the app listens. */
function collect(app: FastifyInstance, prefix: string): (port: number) => Route[] {
  const options: { method: string | string[]; url: string; bodyLimit?: number; schema?: { body?: unknown } }[] = []
  app.addHook('onRoute', (route) => void options.push(route))
  return (port) =>
    options.flatMap(({ method: methods, url, bodyLimit, schema }) =>
      [methods].flat().map((method) => {
        const path = url
          .replace('/:node/*', '/n1/members/nobody/promote')
          .replace(':node', 'n1')
          .replace(/:\w+|\*/g, 'a')
        const name = `${method} ${url.slice(prefix.length)}`
        const hasBody = method !== 'GET' && method !== 'HEAD'
        return { port, method, path, name, hasBody, hasSchema: schema?.body !== undefined, bodyLimit }
      })
    )
}

/** The routes of a node, and those of a gateway with all features in a careless app. */
async function start(t: ExecutionContext, protection: { access?: string; clusterKey?: string; open?: 'all' }) {
  const nodeApp = createApp('silent', { write: () => {} })
  t.teardown(() => nodeApp.close())
  const ofNode = collect(nodeApp, '')
  const options = { ...protection, name: 'n1', kv: 'memory:', link: '127.0.0.1:0', httpPort: 0, fragments: 1 }
  const { link } = await startNode(configure(options, 'node'), nodeApp)

  const app = Fastify({ bodyLimit: 1e9, forceCloseConnections: true })
  t.teardown(() => app.close())
  app.addContentTypeParser('*', { parseAs: 'buffer' }, (_request, bytes, done) => done(null, bytes))
  app.setValidatorCompiler(() => () => true)
  const ofGateway = collect(app, PREFIX)
  const upstream = `${await startJava(t, () => [])}&groups=orders`
  await app.register(seata, { ...protection, routes: 'all', port: 0, nodes: link, upstream, prefix: PREFIX })
  await app.listen({ host: '127.0.0.1', port: 0 })
  await eventually(() => app.seata.health().ok, 'the gateway reaches the node')

  const routes = [...ofNode(portOf(nodeApp)), ...ofGateway(portOf(app))]
  const names = routes.map(({ name }) => name)
  for (const name of ['POST /groups/change', 'POST /groups/news', 'POST /nodes/:node/*', 'POST /metadata/v1/watch'])
    t.true(names.includes(name), name)
  return { routes, withBodies: routes.filter(({ hasBody }) => hasBody), nodePort: portOf(nodeApp) }
}

slowTest(
  'with logins: callers are checked first, then the size, the content type and the schema of a body',
  async (t) => {
    const { routes, withBodies, nodePort } = await start(t, { access: accessFile(t), clusterKey: KEY })
    for (const { port, method, path, name, hasBody } of routes.filter(({ name }) => !OPEN.test(name))) {
      const sent = hasBody ? { headers: JSON_TYPE, withheld: 100 } : {}
      // The router ignores what follows the number sign, and the guard must do the same.
      const disguised = [
        path,
        `${path}#/nodes/x/api/v1/auth/login`,
        `${path.padEnd(PREFIX.length, '#')}#/nodes/x/health`
      ]
      for (const one of disguised) t.is((await send(port, method, one, sent)).status, 401, `${name} as ${one}`)
    }

    const admin = bearer(TOKENS.admin)
    for (const { port, method, path, name, bodyLimit = 0, hasSchema } of withBodies) {
      t.true(bodyLimit > 0 && bodyLimit <= MAX_BODY_BYTES, `${name} has a limit of its own`)
      const headers = { ...admin, ...JSON_TYPE }
      t.is((await send(port, method, path, { headers, withheld: bodyLimit + 1 })).status, 413, name)
      t.true(hasSchema || WITHOUT_SCHEMA.test(name), `${name} has a schema`)
      if (!hasSchema) continue
      const text = { ...admin, 'content-type': 'text/plain' }
      t.is((await send(port, method, path, { headers: text, withheld: 100 })).status, 415, name)
      for (const body of ['[]', '"text"', '{'])
        t.is((await send(port, method, path, { headers, body })).status, 400, `${name} ${body}`)
    }
    t.is((await send(nodePort, 'POST', '/nothing', { headers: JSON_TYPE, withheld: 100 })).status, 404)
  }
)

slowTest(
  'where all is open: no route with data serves a page of another origin, and our own pages reach the nodes',
  async (t) => {
    const { routes, nodePort } = await start(t, { open: 'all' })
    const forwarded = { origin: 'https://gateway.example', 'x-seata-page': '1', 'x-forwarded-for': '10.0.0.7' }
    t.is((await send(nodePort, 'GET', '/cluster', { headers: forwarded })).status, 403)
    for (const { port, method, path, name, hasBody } of routes.filter(
      ({ name }) => !OPEN.test(name) && !/metadata\/v1\/(cluster|watch)/.test(name)
    )) {
      const headers = { origin: 'http://shop.example' }
      t.is((await send(port, method, path, { headers, ...(hasBody && { withheld: 100 }) })).status, 403, name)
    }
    for (const { port, path } of routes.filter(({ name }) => name === 'POST /nodes/:node/*')) {
      const headers = { ...JSON_TYPE, origin: `http://127.0.0.1:${port}` }
      const { body } = await send(port, 'POST', path, { headers, body: '{"by":"Kim"}' })
      t.deepEqual(JSON.parse(body), { error: 'there is no node nobody in the cluster' })
      const chunked = { ...JSON_TYPE, 'transfer-encoding': 'chunked' }
      t.is((await send(port, 'POST', path, { headers: chunked, body: ' '.repeat(64 * 1024 + 1) })).status, 413)
    }
  }
)
