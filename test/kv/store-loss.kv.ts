// Real stores that lose data under a running coordinator: nothing is acknowledged afterwards, and /health says why.

import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { backup, DatabaseSync } from 'node:sqlite'
import test, { type ExecutionContext } from 'ava'
import { createClient } from 'redis'
import { SeataClient } from '../client/client.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually } from '../support/eventually.ts'
import { longUnless } from '../support/long-test.ts'
import { ServerProcess } from '../support/processes.ts'
import { EtcdServers } from './etcd.ts'
import { RedisServer } from './redis-server.ts'

interface Store {
  readonly url: string
  /** Called between two transactions: what is written later gets lost. */
  keep?(): Promise<unknown>
  lose(): Promise<unknown>
}

async function startRedis(t: ExecutionContext, ...options: string[]) {
  const server = await RedisServer.start(options)
  t.teardown(() => server.end())
  const send = async (...command: string[]) => {
    const client = await createClient({ url: `redis://127.0.0.1:${server.port}` })
      .on('error', () => {})
      .connect()
    return client.sendCommand(command).finally(() => client.destroy())
  }
  return { server, send, address: `127.0.0.1:${server.port}` }
}

const STORES: Record<string, (t: ExecutionContext) => Promise<Store>> = {
  'Redis gets a FLUSHALL': async (t) => {
    const { send, address } = await startRedis(t)
    return { url: `redis://${address}`, lose: () => send('FLUSHALL') }
  },
  'Redis restarts without its append-only file': async (t) => {
    const { server, address } = await startRedis(t)
    const lose = async () => {
      await server.kill()
      rmSync(join(server.directory, 'appendonlydir'), { recursive: true })
      await server.start()
    }
    return { url: `redis://${address}`, lose }
  },
  'a replica of Redis takes over': async (t) => {
    const primary = await startRedis(t, '--repl-diskless-sync-delay', '0')
    const replica = await startRedis(t, '--replicaof', '127.0.0.1', String(primary.server.port))
    const keep = async () => {
      await eventually(async () => (await replica.send('DBSIZE')) === (await primary.send('DBSIZE')), 'the copy')
      await replica.send('REPLICAOF', 'NO', 'ONE')
    }
    return { url: `redis://${primary.address},${replica.address}`, keep, lose: () => primary.server.kill() }
  },
  'the keys in etcd are deleted': async (t) => {
    const etcd = await EtcdServers.start(1)
    t.teardown(() => etcd.stop())
    return {
      url: etcd.url,
      lose: () => etcd.ask(0, '/v3/kv/deleterange', { key: btoa('{'), range_end: btoa('|') }, 30_000)
    }
  },
  'SQLite is restored in place': async (t) => {
    const directory = temporaryDirectory(t)
    const copy = async (from: string, to: string) => {
      const db = new DatabaseSync(join(directory, from), { timeout: 30_000 })
      await backup(db, join(directory, to)).finally(() => db.close())
    }
    return {
      url: `sqlite:${directory}`,
      keep: () => copy('seata.db', 'old.db'),
      lose: () => copy('old.db', 'seata.db')
    }
  }
}

const PORTS = ['--port', '0', '--http-port', '0']

/** Each resolves with the port for clients, and the HTTP port of a process that uses the store. */
const MODES: Record<string, (t: ExecutionContext, kv: string) => Promise<{ port: number; httpPort: number }>> = {
  'a single process': (t, kv) => new ServerProcess(t, ['start', '--kv', kv, ...PORTS]).ready(),
  workers: (t, kv) => new ServerProcess(t, ['start', '--kv', kv, '--workers', '2', ...PORTS]).ready(),
  'a node': async (t, kv) => {
    const node = new ServerProcess(t, [
      'node',
      '--kv',
      kv,
      '--link',
      '127.0.0.1:0',
      '--http-port',
      '0',
      '--fragments',
      '1'
    ])
    const [, link, httpPort] = await node.line(/links on (\S+), HTTP on \S+:(\d+)/)
    const { port } = await new ServerProcess(t, ['gateway', '--nodes', link!, ...PORTS]).ready()
    return { port, httpPort: Number(httpPort) }
  }
}

async function untilLossIsReported(httpPort: number): Promise<void> {
  const health = async () => (await fetch(`http://127.0.0.1:${httpPort}/health`)).text()
  await eventually(async () => /the store has lost data/.test(await health()), 'the reason')
}

const CASES = [
  ['Redis gets a FLUSHALL', 'workers'],
  ['Redis restarts without its append-only file', 'a single process'],
  ['a replica of Redis takes over', 'a node'],
  ['the keys in etcd are deleted', 'a node'],
  ['SQLite is restored in place', 'a single process']
] as const

for (const [loss, mode] of CASES) {
  // One case for each engine runs for every change.
  longUnless(!loss.includes('Redis') || mode === 'a single process')(`${loss} under ${mode}`, async (t) => {
    const store = await STORES[loss]!(t)
    const { port, httpPort } = await MODES[mode]!(t, store.url)
    const client = await SeataClient.connect({ port })
    t.teardown(() => client.close())
    await client.registerTM()
    const begins = async () => (await client.begin('order', 900_000)).resultCode === 1
    await eventually(begins, 'a begin')
    await store.keep?.()
    await eventually(begins, 'a later begin')
    await store.lose()
    t.false(await begins())
    await untilLossIsReported(httpPort)
  })
}

test('a replica of Redis takes over under an idle process', async (t) => {
  const store = await STORES['a replica of Redis takes over']!(t)
  const { port, httpPort } = await MODES['a single process']!(t, store.url)
  const client = await SeataClient.connect({ port })
  t.teardown(() => client.close())
  await client.registerTM()
  await store.keep!()
  await eventually(async () => (await client.begin('order', 900_000)).resultCode === 1, 'a begin')
  await store.lose()
  await t.notThrowsAsync(untilLossIsReported(httpPort))
})
