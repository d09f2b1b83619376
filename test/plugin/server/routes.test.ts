// The list of all routes with their roles (routes.txt), the groups into which they fall, and a port of their own.
import { readFileSync } from 'node:fs'
import test, { type ExecutionContext } from 'ava'
import Fastify, { type FastifyInstance, type RouteOptions } from 'fastify'
import { needAtNode } from '../../../plugin/admin/cluster/node-roles.ts'
import { configure } from '../../../plugin/config/config.ts'
import { needOf } from '../../../plugin/http/route-options.ts'
import seata, { type SeataOptions } from '../../../plugin/index.ts'
import { createApp } from '../../../plugin/server/http.ts'
import { startNode } from '../../../plugin/server/node-command.ts'
import { connect, routesInApp } from '../../support/app.ts'
import { eventually } from '../../support/eventually.ts'
import { silentServer } from '../../support/ports.ts'
import { slowTest } from '../../support/slow-test.ts'
import { startJava } from '../backend/java-server.ts'
import { participantsFile } from '../participants/services.ts'
import { accessFile, bearer, TOKENS } from '../security/access-files.ts'
import { portOf, send } from '../security/http.ts'

function collect(t: ExecutionContext, app: FastifyInstance): RouteOptions[] {
  t.teardown(() => app.close())
  const routes: RouteOptions[] = []
  app.addHook('onRoute', (route) => void (route.method !== 'HEAD' && routes.push(route)))
  return routes
}

async function start(t: ExecutionContext, options: SeataOptions) {
  const warnings: string[] = []
  const stream = { write: (line: string) => warnings.push(JSON.parse(line).msg) }
  const app = Fastify({ forceCloseConnections: true, logger: { level: 'warn', stream } })
  const routes = collect(t, app)
  await app.register(seata, { port: 0, kv: 'memory:', ...routesInApp(options), ...options })
  await app.ready()
  return { app, routes, urls: [...new Set(routes.map(({ url }) => url))], warnings }
}

test('every route has the role that it was released with', async (t) => {
  const protection = { access: accessFile(t), clusterKey: 'k'.repeat(32) }
  const nodeApp = createApp('silent', { write: () => {} })
  const node = collect(t, nodeApp)
  const options = { ...protection, name: 'n1', kv: 'memory:', link: '127.0.0.1:0', httpPort: 0, fragments: 1 }
  const { link } = await startNode(configure(options, 'node'), nodeApp)
  const upstream = `${await startJava(t, () => [])}&groups=orders`
  const { app, routes: gateway } = await start(t, {
    ...protection,
    nodes: link,
    upstream,
    participants: participantsFile(t, {})
  })
  const { routes: coordinator } = await start(t, {})

  const found = Object.entries({ coordinator, gateway, node }).flatMap(([kind, routes]) =>
    routes.flatMap(({ method, url, config }) =>
      url.startsWith('/nodes/') ? [] : `${method} ${url} ${config?.seataRole} ${kind}`
    )
  )
  const lines = readFileSync(new URL('routes.txt', import.meta.url), 'utf8')
    .trim()
    .split('\n')
  const listed = lines.flatMap((line) => {
    const [method, url, role, ...kinds] = line.split(/ +/)
    return kinds.map((kind) => `${method} ${url} ${role} ${kind}`)
  })
  t.deepEqual(found.sort(), listed.sort())

  // A gateway asks for the role that the node would. Logins are its own business.
  for (const { method, url, config } of node.filter(({ url }) => !url.includes('/auth/')))
    t.is(needAtNode(String(method), url), config?.seataRole as never, `${method} ${url}`)
  await eventually(() => app.seata.health().ok, 'the gateway reaches the node')
  const asViewer = async (method: 'GET' | 'POST', path: string) =>
    (await app.inject({ method, url: `/nodes/n1${path}`, headers: bearer(TOKENS.viewer) })).statusCode
  t.deepEqual([await asViewer('GET', '/cluster'), await asViewer('POST', '/members/n1/drain')], [200, 403])
  t.is(needOf({ routeOptions: { config: {} } } as never), 'admin', 'a route without a role')
})

test('the option routes chooses groups', async (t) => {
  const urlsOf = async (routes: SeataOptions['routes']) => (await start(t, { routes })).urls
  t.deepEqual([await urlsOf('none'), await urlsOf([]), await urlsOf(undefined)], [[], [], []])
  t.deepEqual(await urlsOf(['health', 'metrics']), ['/health', '/health/detail', '/metrics'])
  const discovery = await urlsOf('discovery')
  t.deepEqual(
    discovery.filter((url) => !url.startsWith('/api/v1/auth/')),
    ['/metadata/v1/cluster', '/metadata/v1/groups', '/metadata/v1/watch']
  )
  t.true(discovery.includes('/api/v1/auth/login'))
  const [api, console, all] = [await urlsOf('api'), await urlsOf('console'), await urlsOf('all')]
  t.true(api.includes('/api/v1/act'))
  t.deepEqual(
    console.filter((url) => !url.startsWith('/ui')),
    api
  )
  t.deepEqual(all.sort(), [...new Set(['/health', '/health/detail', '/metrics', ...discovery, ...console])].sort())
  await t.throwsAsync(urlsOf('helth' as never), { message: /routes is "helth", but must be all, none, or some of/ })
})

test('without routes, transactions work, and the Seata port does not lead to the app', async (t) => {
  const { app } = await start(t, { routes: 'none' })
  await app.listen({ host: '127.0.0.1', port: 0 })
  const { port } = app.seata.address!
  const client = await connect(t, { port })
  await client.registerTM()
  t.truthy((await client.begin()).xid)
  t.is(app.seata.routesUrl, '')
  await t.throwsAsync(send(port, 'GET', '/health'))
})

slowTest(
  'with routesAddress, the routes have a port of their own, which discovery names and a stop closes',
  async (t) => {
    const { app, urls, warnings } = await start(t, { routesAddress: '127.0.0.1:0', prefix: '/seata' })
    t.deepEqual([urls, warnings], [[], []])
    const { port, pathname } = new URL(app.seata.routesUrl)
    t.is(pathname, '/seata')
    for (const one of [Number(port), app.seata.address!.port])
      t.is((await send(one, 'GET', '/seata/health')).body, '"ok"')
    t.regex((await send(Number(port), 'GET', '/seata/ui/')).body, /<!doctype html>/i)
    const { nodes } = JSON.parse((await send(Number(port), 'GET', '/seata/metadata/v1/cluster')).body)
    t.is(nodes[0].control.port, Number(port))
    await app.listen({ host: '127.0.0.1', port: 0 })
    t.is((await send(portOf(app), 'GET', '/seata/health')).status, 404)
    await app.close()
    t.is(app.seata.routesUrl, '')
  }
)

slowTest('others are told the host of routesAddress, unless they cannot use it', async (t) => {
  const hostOf = async (options: SeataOptions) => {
    const { app } = await start(t, options)
    const { body } = await send(Number(new URL(app.seata.routesUrl).port), 'GET', '/metadata/v1/cluster')
    return JSON.parse(body).nodes[0].control.host
  }
  t.is(await hostOf({ routesAddress: '127.0.0.1:0', advertise: 'localhost:0' }), '127.0.0.1')
  for (const routesAddress of ['127.0.0.1:0', '0.0.0.0:0'])
    t.is(await hostOf({ routesAddress, advertise: 'seata.test:0' }), 'seata.test')
})

test('a routesAddress that is in use fails the start', async (t) => {
  const routesAddress = await silentServer(t)
  await t.throwsAsync(start(t, { routesAddress }), { code: 'EADDRINUSE' })
})
