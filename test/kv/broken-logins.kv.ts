// Every store and registry against a server that refuses, closes, resets or falls silent at each step of a login. Nothing
// may end the process or hang, and all must work again afterwards. Ava fails the file for any error that nobody handles.

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import test, { type ExecutionContext } from 'ava'
import { KINDS } from '../../gateway/discovery/registry/kinds.ts'
import { parseRegistryUrl } from '../../gateway/discovery/registry/url.ts'
import { openStorage } from '../../tc-core/storage/open.ts'
import { Logins } from '../../tc-core/storage/sql/logins.ts'
import { createCertificate } from '../plugin/security/tls/certificates.ts'
import { BREAKS, brokenLogin, REFUSALS } from '../support/broken-login.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { IS_LONG } from '../support/runs.ts'
import { type Product, SqlServer } from '../support/sql-server.ts'
import { EtcdServers } from './etcd.ts'
import { RedisServer } from './redis-server.ts'
import { ZooKeeperServer } from './zookeeper-server.ts'

interface User {
  use(): Promise<unknown>
  close(): Promise<unknown>
}

async function store(url: string): Promise<User> {
  const storage = await openStorage(url)
  return { use: () => storage.lane('test').get('key'), close: () => storage.close() }
}

let entries = 0

async function registry(url: string): Promise<User> {
  const [parsed] = parseRegistryUrl(url)
  const address = { host: '127.0.0.1', port: ++entries }
  const opened = (await KINDS[parsed!.kind]!.load())(parsed!, { transaction: address, control: address })
  return { use: () => opened.keep(), close: () => opened.remove().catch(() => {}) }
}

const works = (user: User) =>
  user.use().then(
    () => true,
    () => false
  )

/** Breaks each of so many steps in each way: at the first login, and at one after a lost connection. */
async function breakLogins(
  t: ExecutionContext,
  url: string,
  open: typeof store,
  refusal: keyof typeof REFUSALS,
  steps: number
) {
  const { port } = new URL(url)
  // Silence takes as long as the product's timeouts.
  for (const how of BREAKS.filter((one) => IS_LONG || one !== 'silence')) {
    const breakAt = async (_: unknown, step: number) => {
      const way = await brokenLogin(t, Number(port), REFUSALS[refusal])
      const through = url.replace(`:${port}`, `:${way.port}`)
      const reachFault = (attempt: () => Promise<unknown>) => {
        Object.assign(way, { fault: { step, how }, broken: 0 }).cut()
        return eventually(() => attempt().then(() => way.broken > 0), `${how} at step ${step}`)
      }
      let first: User | undefined
      await reachFault(async () => (first ??= await open(through).catch(() => undefined)) && works(first!))
      way.fault = null
      const user = first ?? (await open(through))
      await eventually(() => works(user), `a login after ${how} at step ${step}`)
      await reachFault(() => works(user))
      way.fault = null
      await eventually(() => works(user), `a new login after ${how} at step ${step}`)
      await user.close()
    }
    await t.notThrowsAsync(Promise.all(Array.from({ length: steps }, breakAt)))
  }
}

for (const product of ['MariaDB', 'PostgreSQL', ...(process.env.MYSQLD ? ['MySQL'] : [])] as Product[])
  test.serial(`${product} as the store`, async (t) => {
    const server = await SqlServer.start(t, product)
    const url = await server.createDatabase()
    if (product === 'MariaDB') {
      const aborted = () => server.sql("SHOW GLOBAL STATUS LIKE 'Aborted_connects'")
      const before = await aborted()
      await (await store(url)).close()
      t.deepEqual(await aborted(), before, 'a server without TLS counts no abandoned handshake against the host')
    }
    await breakLogins(t, url, store, server.dialect, 7)
    if (!IS_LONG) return
    await server.restartWithTls(createCertificate())
    await breakLogins(t, url, store, server.dialect, 7)
  })

longTest('Redis as the store and as the registry', async (t) => {
  const server = await RedisServer.start(['--requirepass', 'secret'])
  t.teardown(() => server.end())
  for (const open of [store, registry])
    await breakLogins(t, `redis://:secret@127.0.0.1:${server.port}`, open, 'redis', 4)
})

longTest('etcd as the store and as the registry', async (t) => {
  const servers = await EtcdServers.start(1)
  t.teardown(() => servers.stop())
  await breakLogins(t, servers.url, store, 'http', 4)
  await breakLogins(t, servers.url, registry, 'http', 1)
})

longTest('ZooKeeper as the registry', async (t) => {
  const server = await ZooKeeperServer.start()
  t.teardown(() => server.end())
  await breakLogins(t, `zookeeper://127.0.0.1:${server.port}`, registry, 'http', 3)
})

// A login is one request there, whose answer never arrives. So the server behind the fault does not matter.
longTest('the registries on HTTP', async (t) => {
  const server = createServer((_, response) => response.end()).listen(0, '127.0.0.1')
  t.teardown(() => server.close())
  await once(server, 'listening')
  const kinds = Object.keys(KINDS).filter((kind) => !/^(redis|zookeeper|etcd)/.test(kind))
  for (const how of BREAKS) {
    const way = await brokenLogin(t, (server.address() as AddressInfo).port, REFUSALS.http)
    way.fault = { step: 0, how }
    const users = await Promise.all(
      kinds.map((kind) => registry(`${kind}://${kind.startsWith('nacos') ? 'name:secret@' : ''}127.0.0.1:${way.port}`))
    )
    t.deepEqual(
      await Promise.all(users.map(works)),
      kinds.map(() => false)
    )
    t.true(way.broken >= kinds.length)
  }
})

test('a wrong password is tried ever more rarely, and a server that is down at every call', async (t) => {
  async function attemptsIn(ms: number, message: string) {
    let [now, attempts] = [0, 0]
    const logins = new Logins({ steady: () => now }, (error) => error.message === 'denied')
    const login = async () => {
      attempts++
      throw new Error(message)
    }
    for (; now < ms; now += 100) await t.throwsAsync(logins.attempt(login), { message })
    return attempts
  }
  t.deepEqual([await attemptsIn(20_000, 'denied'), await attemptsIn(1_000, 'down')], [7, 10])
})
