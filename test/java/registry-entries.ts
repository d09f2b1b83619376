// Empty registries that show what a server has written, with each registry's defaults filled in.
import type { ExecutionContext } from 'ava'
import { createClient } from 'redis'
import { NO_SESSION, ZooKeeperConnection } from '../../gateway/discovery/registry/zookeeper-connection.ts'
import { HttpRegistry, type Received, type Reply } from '../gateway/discovery/registry/http-registry.ts'
import { EtcdServers } from '../kv/etcd.ts'
import { RedisServer } from '../kv/redis-server.ts'
import { ZooKeeperServer } from '../kv/zookeeper-server.ts'
import { eventually } from '../support/eventually.ts'

interface Watched {
  readonly port: number
  entries(): Promise<unknown[]>
}

/** @param entryOf undefined for a request that is no registration */
function mock(answer: (request: Received) => Reply, entryOf: (request: Received, all: Received[]) => unknown) {
  return async (t: ExecutionContext): Promise<Watched> => {
    const { port, requests } = await HttpRegistry.start(t, answer)
    return { port, entries: async () => requests.flatMap((request) => entryOf(request, requests) ?? []) }
  }
}

const NACOS_DEFAULTS = {
  app: '',
  enable: 'true',
  healthy: 'true',
  metadata: '{}',
  namespaceId: 'public',
  weight: '1.0'
}

const nacos = mock(
  ({ path }) => (path.includes('/cs/') ? { status: 404, text: 'config data not exist' } : { json: { code: 10200 } }),
  ({ method, path, query, body }, all) => {
    if (method !== 'POST' || !path.endsWith('/ns/instance')) return undefined
    const given = [...Object.entries(query), ...new URLSearchParams(body)].filter(([, value]) => value !== '')
    // `app` only names the caller.
    const { app, ...instance } = { ...NACOS_DEFAULTS, ...Object.fromEntries(given.sort()) }
    const { dataId, group, tenant = '' } = all.find((one) => one.path.endsWith('/cs/configs'))?.query ?? {}
    return { path: path.replace('//', '/'), ...instance, settings: { dataId, group, tenant } }
  }
)

const eureka = mock(
  ({ method }) => (method === 'POST' ? 204 : 404),
  ({ method, path, headers, body }) => {
    const { instance } = method === 'POST' ? JSON.parse(body) : { instance: null }
    if (instance?.status !== 'UP') return undefined
    // Our lease is shorter on purpose, and Seata's clients read none of the other fields.
    const { instanceId, app, hostName, ipAddr, port, metadata, dataCenterInfo } = instance
    return { path, login: headers.authorization, instanceId, app, hostName, ipAddr, port, metadata, dataCenterInfo }
  }
)

const consul = mock(
  ({ method }) => (method === 'PUT' ? 200 : 404),
  ({ path, body }) => {
    if (!path.endsWith('/register')) return undefined
    const { Check, ...service } = JSON.parse(body)
    // Our entry passes from the start, so that clients need not wait for the first check.
    const { Status, ...check } = Check
    return { path, fields: Object.entries({ ...service, ...check }).sort() }
  }
)

/** The values only name their writer, and our hash is for clients up to 1.4.2. */
async function redis(t: ExecutionContext): Promise<Watched> {
  const server = await RedisServer.start([])
  t.teardown(() => server.end())
  const client = await createClient({ socket: { host: '127.0.0.1', port: server.port } })
    .on('error', () => {})
    .connect()
  t.teardown(() => client.destroy())
  return { port: server.port, entries: async () => (await client.scan('0', { TYPE: 'string' })).keys }
}

async function etcd3(t: ExecutionContext): Promise<Watched> {
  const servers = await EtcdServers.start(1)
  t.teardown(() => servers.stop())
  const entries = async () => {
    const range = { key: btoa('r'), range_end: btoa('s') }
    const { kvs = [] } = (await servers.ask(0, '/v3/kv/range', range)) as { kvs?: Record<string, string>[] }
    return kvs.map(({ key, value, lease }) => ({ key: atob(key!), value: atob(value!), expires: Boolean(lease) }))
  }
  return { port: Number(new URL(servers.url).port), entries }
}

async function zk(t: ExecutionContext): Promise<Watched> {
  const server = await ZooKeeperServer.start()
  t.teardown(() => server.end())
  const ephemeralsIn = async (connection: ZooKeeperConnection, path: string): Promise<string[]> => {
    if (await connection.ownerOf(path)) return [path]
    const children = await connection.childrenOf(path)
    return (await Promise.all(children.map((name) => ephemeralsIn(connection, `${path}/${name}`)))).flat()
  }
  const read = async () => {
    const connection = await ZooKeeperConnection.open({ host: '127.0.0.1', port: server.port }, false, NO_SESSION)
    return ephemeralsIn(connection, '/registry').finally(() => connection.end())
  }
  await eventually(() => read().then(Boolean, () => false), 'ZooKeeper')
  return { port: server.port, entries: () => read().catch(() => []) }
}

export const REGISTRIES = { nacos, eureka, consul, redis, etcd3, zk }
