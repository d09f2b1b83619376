// Registering at Seata's NamingServer.
import test from 'ava'
import { listedInNamingServer, openNamingServer } from '../../../../gateway/discovery/registry/naming-server.ts'
import { parseRegistryUrl } from '../../../../gateway/discovery/registry/url.ts'
import type { TestContext } from '../../../support/context.ts'
import { HttpRegistry, open } from './http-registry.ts'

const good = { json: { code: '200', message: 'success', success: true, data: 'Bearer t1' } }

test('logs in and sends the entry with the transaction groups, the same each time', async (t) => {
  const server = await HttpRegistry.start(t, () => good)
  const options = 'namespace=test&cluster=c1&groups=order_tx_group,stock'
  const registry = open(`seata://seata:p%40ss@127.0.0.1:${server.port}?${options}`, openNamingServer)
  await registry.keep()
  await registry.keep()
  await registry.remove()
  const [login, first, second, last] = server.requests.filter(({ method }) => method === 'POST')
  t.like(login, { path: '/api/v1/auth/login', body: '{"username":"seata","password":"p@ss"}' })
  const unit = '10.0.0.21:8091'
  t.like(first, { method: 'POST', path: '/naming/v1/register', query: { namespace: 'test', clusterName: 'c1', unit } })
  t.like(first, { headers: { authorization: 'Bearer t1', 'content-type': 'application/json' } })
  t.like(JSON.parse(first!.body), {
    transaction: { host: '10.0.0.21', port: 8091 },
    control: { host: '10.0.0.21', port: 7091 },
    unit,
    role: 'MEMBER',
    metadata: { 'cluster-type': 'default', vGroup: { order_tx_group: unit, stock: unit } }
  })
  t.is(second!.body, first!.body)
  t.like(last, { path: '/naming/v1/unregister', query: first!.query, body: first!.body })
})

/** As version 2.2.0 was seen to answer: it has no login, and in each namespace a group belongs to the cluster that named it last. */
function startNamingServer(t: TestContext): Promise<HttpRegistry> {
  const owners = new Map<string, string>()
  return HttpRegistry.start(t, ({ path, query, body }) => {
    if (path === '/naming/v1/discovery') {
      const clusterName = owners.get(`${query.namespace} ${query.vGroup}`)
      return { json: { clusterList: clusterName ? [{ clusterName }] : [], term: 1 } }
    }
    if (path !== '/naming/v1/register') return 404
    for (const group in JSON.parse(body).metadata.vGroup) owners.set(`${query.namespace} ${group}`, query.clusterName!)
    return { json: { code: '200', message: 'node has registered successfully!' } }
  })
}

test('a user in the URL does no harm if the server has no login', async (t) => {
  const { port } = await startNamingServer(t)
  await t.notThrowsAsync(() => open(`seata://seata:seata@127.0.0.1:${port}`, openNamingServer).keep())
})

test('a group that another cluster registers as well is a failure, until that has ended', async (t) => {
  const { port } = await startNamingServer(t)
  const at = (query: string) => open(`seata://127.0.0.1:${port}?${query}`, openNamingServer)
  const [java, rival, apart] = [at('cluster=java'), at('groups=a,default_tx_group'), at('namespace=gateways')]
  for (const registry of [rival, apart, java, apart]) await registry.keep()
  const message = /^the cluster java also registers the group default_tx_group.*use another namespace$/
  for (let renewal = 0; renewal < 5; renewal++) await t.throwsAsync(() => rival.keep(), { message })
  await t.notThrowsAsync(() => rival.keep())
})

test('the entry is renewed even if the search for other clusters fails', async (t) => {
  const server = await HttpRegistry.start(t, ({ method }) => (method === 'GET' ? 500 : good))
  const registry = open(`seata://127.0.0.1:${server.port}`, openNamingServer)
  await registry.keep()
  await registry.keep()
  t.is(server.requests.filter(({ path }) => path === '/naming/v1/register').length, 2)
})

test('an answer with another code than 200 is a refusal', async (t) => {
  const server = await HttpRegistry.start(t, () => ({
    json: { code: '500', message: 'node registered unsuccessfully!' }
  }))
  const registry = open(`seata://127.0.0.1:${server.port}`, openNamingServer)
  await t.throwsAsync(() => registry.keep(), { message: 'code 500: node registered unsuccessfully!' })
})

test('naming servers share nothing, so each of them is a registry of its own', (t) => {
  const urls = parseRegistryUrl('seata://u:p@a,b:81?cluster=c1')
  t.deepEqual(
    urls.map(({ shown, username, options }) => [shown, username, options.cluster]),
    [
      ['seata://a:8081?cluster=c1', 'u', 'c1'],
      ['seata://b:81?cluster=c1', 'u', 'c1']
    ]
  )
})

test("the list of a naming server has our cluster's servers, or a cluster that has the group for a moment", async (t) => {
  let now = 0
  const clock = { steady: () => now, sleep: async () => void (now += 1_000) }
  const unitData = [{ namingInstanceList: [{ transaction: { host: '10.0.0.5', port: 8091 } }] }]
  const { port } = await HttpRegistry.start(t, () => ({
    json: { clusterList: [{ clusterName: now === 4_000 ? 'java' : 'default', unitData }] }
  }))
  const list = () => listedInNamingServer(parseRegistryUrl(`seata://127.0.0.1:${port}`)[0]!, clock)
  t.deepEqual(await list(), ['the cluster java'])
  now = 5_000
  t.deepEqual(await list(), ['10.0.0.5:8091'])
})
