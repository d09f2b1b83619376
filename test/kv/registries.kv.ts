// A gateway in three real registries: etcd, Redis and ZooKeeper. Its entries disappear when it stops and when it is killed, and come back when a
// registry has forgotten them.

import test from 'ava'
import { createClient } from 'redis'
import { NO_SESSION, ZooKeeperConnection } from '../../gateway/discovery/registry/zookeeper-connection.ts'
import { objectionsOf } from '../../gateway/migration/shared-names.ts'
import type { TestContext } from '../support/context.ts'
import { eventually, PATIENCE_MS } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { ServerProcess } from '../support/processes.ts'
import { EtcdServers } from './etcd.ts'
import { RedisServer } from './redis-server.ts'
import { ZooKeeperServer } from './zookeeper-server.ts'

const PASSWORD = 'p@ss/w%rd+:1'

type Registry = 'etcd' | 'redis' | 'zookeeper'
interface Servers {
  readonly etcd: EtcdServers
  readonly redis: RedisServer
  readonly zookeeper: ZooKeeperServer
}
let servers: Servers

test.before(async () => {
  const redis = ['--requirepass', PASSWORD]
  const [etcd, ...others] = await Promise.all([EtcdServers.start(1), RedisServer.start(redis), ZooKeeperServer.start()])
  servers = { etcd, redis: others[0], zookeeper: others[1] }
})

test.after.always(async () => {
  await Promise.all([servers.etcd.stop(), servers.redis.end(), servers.zookeeper.end()])
})

/** Reads the entry of a gateway as a client would find it. */
const FIND: Readonly<Record<Registry, (place: string) => Promise<unknown>>> = {
  async etcd(place) {
    const key = Buffer.from(`registry-seata-default-${place}`).toString('base64')
    const { kvs = [] } = (await servers.etcd.ask(0, '/v3/kv/range', { key })) as { kvs?: { create_revision: string }[] }
    return kvs[0]?.create_revision
  },
  async redis(place) {
    const client = createClient({
      socket: { port: servers.redis.port, reconnectStrategy: false },
      password: PASSWORD,
      database: 3
    })
    await client.on('error', () => {}).connect()
    try {
      return (await client.get(`registry.redis.default_${place}`)) ?? undefined
    } finally {
      client.destroy()
    }
  },
  async zookeeper(place) {
    const server = { host: '127.0.0.1', port: servers.zookeeper.port }
    const connection = await ZooKeeperConnection.open(server, false, NO_SESSION)
    try {
      return (await connection.ownerOf(`/registry/zk/default/${place}`)) ?? undefined
    } finally {
      await connection.end()
    }
  }
}
const ALL = Object.keys(FIND) as Registry[]

/** Waits until a gateway is in these registries, or in none of them. */
async function awaitEntries(place: string, exist: boolean, registries = ALL, ms = PATIENCE_MS): Promise<void> {
  for (const registry of registries) {
    const what = `the entry ${exist ? 'in' : 'leaves'} ${registry}`
    const look = async () => ((await FIND[registry](place)) !== undefined) === exist
    // A registry that is being restarted has no entries to find.
    await eventually(exist ? () => look().catch(() => false) : look, what, ms)
  }
}

function urls(): string[] {
  const { etcd, redis, zookeeper } = servers
  return [
    etcd.url,
    `redis://:${encodeURIComponent(PASSWORD)}@127.0.0.1:${redis.port}/3`,
    `zookeeper://127.0.0.1:${zookeeper.port}`
  ]
}

async function startGateway(t: TestContext): Promise<[gateway: ServerProcess, at: string]> {
  const args = ['start', '--port', '0', '--http-port', '0', '--kv', 'memory:', '--registry', urls().join(' ')]
  const gateway = new ServerProcess(t, args)
  const { port } = await gateway.ready()
  return [gateway, `127.0.0.1:${port}`]
}

test.serial('a gateway registers in each registry, and leaves them at the beginning of its stop', async (t) => {
  const [gateway, place] = await startGateway(t)
  await awaitEntries(place, true)
  t.deepEqual(await objectionsOf(urls(), () => [place]), [])
  const elsewhere = urls().map((url) => `${url}?cluster=new`)
  t.is((await objectionsOf(elsewhere, () => [])).filter((text) => text.includes('does not even list')).length, 3)
  const strangers = (await objectionsOf(urls(), () => [])).map((text) => /lists (\S+) under/.exec(text)?.[1])
  t.deepEqual(strangers, [place, place, place], 'a move would find it in each registry')
  await gateway.kill('SIGTERM')
  for (const registry of ALL) t.is(await FIND[registry](place), undefined, registry)
  t.notRegex(gateway.stderr, /p@ss|p%40ss/)
})

longTest('the entries of a killed gateway expire, those of another one stay', async (t) => {
  const [[killed, place], [, other]] = await Promise.all([startGateway(t), startGateway(t)])
  await Promise.all([awaitEntries(place, true), awaitEntries(other, true)])
  const written = await FIND.etcd(other)
  await killed.kill('SIGKILL')
  await awaitEntries(place, false)
  await awaitEntries(other, true, ALL, 0)
  t.is(await FIND.etcd(other), written, 'an entry that is only renewed is no news for clients')
})

longTest('a gateway registers again in registries that were restarted without their data', async (t) => {
  const [, place] = await startGateway(t)
  await awaitEntries(place, true)
  const { redis, zookeeper } = servers
  await Promise.all([redis.kill(), zookeeper.kill()])
  zookeeper.forget()
  await redis.start()
  zookeeper.start()
  await awaitEntries(place, true, ['redis', 'zookeeper'])
  t.pass()
})
