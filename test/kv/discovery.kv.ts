// The gateway in a real Consul, a real Eureka, and the hash of a real Redis: it calls itself registered only while clients can find it.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'ava'
import { createClient } from 'redis'
import { openConsul } from '../../gateway/discovery/registry/consul.ts'
import { openEureka } from '../../gateway/discovery/registry/eureka.ts'
import { openRedis } from '../../gateway/discovery/registry/redis.ts'
import { objectionsOf } from '../../gateway/migration/shared-names.ts'
import { ENTRY, open } from '../gateway/discovery/registry/http-registry.ts'
import { Processes } from '../interop/processes.ts'
import type { TestContext } from '../support/context.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { silentServer } from '../support/ports.ts'
import { ServerProcess } from '../support/processes.ts'
import { withPrograms } from '../support/skip.ts'
import { ConsulServer } from './consul-server.ts'
import { EUREKA_LOGIN, EurekaServer } from './eureka-server.ts'
import { RedisServer } from './redis-server.ts'

const ifInstalled = (program: string) => withPrograms([program], longTest)
const [withConsul, withEureka, withRedis] = [ifInstalled('consul'), ifInstalled('mvn'), ifInstalled('redis-server')]

const folder = mkdtempSync(join(tmpdir(), 'seata-discovery-'))
const processes = new Processes(folder)
let startedConsul: Promise<ConsulServer> | undefined
let startedEureka: Promise<EurekaServer> | undefined
const consulServer = () => (startedConsul ??= ConsulServer.start(processes, folder))
const eurekaServer = () => (startedEureka ??= EurekaServer.start(processes, folder))

test.after.always(async () => {
  await processes.end()
  rmSync(folder, { recursive: true, force: true })
})

/** Starts a gateway with settings of Seata's server as variables. */
async function startGateway(t: TestContext, env: NodeJS.ProcessEnv): Promise<[ServerProcess, string]> {
  const gateway = new ServerProcess(t, ['start', '--port', '0', '--http-port', '0', '--kv', 'memory:'], env)
  return [gateway, `127.0.0.1:${(await gateway.ready()).port}`]
}

const entryAt = (port: number) => ({ ...ENTRY, transaction: { host: '127.0.0.1', port } })
const portOf = (address: string) => Number(address.split(':')[1])

withConsul('Consul: clients find gateways, but not one that has stopped or was killed', async (t) => {
  const consul = await consulServer()
  const env = { SEATA_REGISTRY: `consul://127.0.0.1:${consul.port}?token=${await consul.tokenFor('default')}` }
  const start = () => startGateway(t, env)
  const [[stopped], [killed], [, staying]] = await Promise.all([start(), start(), start()])
  await eventually(async () => (await consul.find('default')).length === 3, 'three entries')
  await Promise.all([stopped!.kill('SIGTERM'), killed!.kill('SIGKILL')])
  await eventually(async () => (await consul.find('default')).length === 1, 'one entry')
  t.deepEqual(await consul.find('default'), [staying])
  t.regex(String(await objectionsOf([env.SEATA_REGISTRY], () => [])), /does not even list.*node:read/)
})

withPrograms(['consul'])(
  'Consul: an agent that has forgotten the gateway, maintenance, and a token without the right',
  async (t) => {
    const consul = await consulServer()
    const address = await silentServer(t)
    const url = `consul://127.0.0.1:${consul.port}?token=${await consul.tokenFor('c1', 'node_prefix "" { policy = "read" }')}`
    const registry = open(`${url}&cluster=c1`, openConsul, entryAt(portOf(address)))
    await registry.keep()
    await consul.restartEmpty()
    await registry.keep()
    await eventually(async () => (await consul.find('c1')).includes(address), 'the entry')
    t.deepEqual(await objectionsOf([`${url}&cluster=c1`], () => [address]), [])
    await consul.ask('PUT', `agent/service/maintenance/c1-${address}?enable=true`)
    await t.throwsAsync(() => registry.keep(), { message: /does not give the address to clients: .*Maintenance/ })
    const stranger = open(`${url}&cluster=c2`, openConsul, entryAt(portOf(address)))
    await t.throwsAsync(() => stranger.keep(), { message: /HTTP 403/ })
  }
)

withPrograms(['mvn'])('Eureka: clients find a gateway until it stops', async (t) => {
  const eureka = await eurekaServer()
  const [gateway, address] = await startGateway(t, {
    SEATA_REGISTRY: `eureka://${EUREKA_LOGIN}@127.0.0.1:${eureka.port}`
  })
  await eventually(async () => (await eureka.find('default')).includes(address), 'the entry')
  await gateway.kill('SIGTERM')
  await eventually(async () => (await eureka.find('default')).length === 0, 'its removal')
  t.notRegex(gateway.stderr, /secret/)
})

withEureka("Eureka: what Seata's server left, a lost entry, one out of service, and a wrong login", async (t) => {
  const eureka = await eurekaServer()
  const instanceId = '10.0.0.21:c1:8091'
  const dataCenterInfo = { '@class': 'com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo', name: 'MyOwn' }
  const left = { instanceId, app: 'C1', hostName: 'h', ipAddr: '10.0.0.21', status: 'DOWN', dataCenterInfo }
  await eureka.ask('POST', 'apps/C1', { instance: left })
  const registry = open(`eureka://${EUREKA_LOGIN}@127.0.0.1:${eureka.port}?cluster=c1`, openEureka)
  await registry.keep()
  t.deepEqual(await eureka.find('c1'), ['10.0.0.21:8091'])
  const url = `eureka://${EUREKA_LOGIN}@127.0.0.1:${eureka.port}?cluster=c1`
  t.regex(String(await objectionsOf([url], () => [])), /lists 10.0.0.21:8091 under/)
  await eureka.ask('DELETE', `apps/C1/${instanceId}`)
  await registry.keep()
  t.deepEqual(await eureka.find('c1'), ['10.0.0.21:8091'])
  await eureka.ask('PUT', `apps/C1/${instanceId}/status?value=OUT_OF_SERVICE`)
  await t.throwsAsync(() => registry.keep(), { message: /its status is OUT_OF_SERVICE$/ })
  const stranger = open(`eureka://seata:wrong@127.0.0.1:${eureka.port}`, openEureka)
  await t.throwsAsync(() => stranger.keep(), { message: /HTTP 401 \(the login is refused\)/ })
})

withRedis('Redis: the hash of clients up to 1.4.2 has the gateways that live', async (t) => {
  const server = await RedisServer.start()
  t.teardown(() => server.end())
  const url = `redis://127.0.0.1:${server.port}`
  const connect = async () => {
    const client = createClient({ url }).on('error', () => {})
    t.teardown(() => client.destroy())
    return client.connect()
  }
  const [redis, listener] = [await connect(), await connect()]
  const hash = 'registry.redis.default'
  const messages: string[] = []
  await listener.subscribe(hash, (message) => messages.push(message))
  await redis.hSet(hash, '10.0.0.5:8091', '7@java-server')
  const [first, second] = [1, 2].map((port) => open(url, openRedis, entryAt(port)))
  const fields = async () => (await redis.hKeys(hash)).sort()
  await first!.keep()
  await second!.keep()
  t.true((await fields()).includes('127.0.0.1:2'))
  await redis.del(`${hash}_127.0.0.1:2`)
  await first!.keep()
  t.deepEqual(await fields(), ['10.0.0.5:8091', '127.0.0.1:1'], 'the key of the second one has expired')
  await second!.keep()
  await second!.remove()
  await first!.remove()
  t.deepEqual(await fields(), ['10.0.0.5:8091'])
  const ofSecond = () => messages.filter((one) => one.startsWith('127.0.0.1:2')).map((one) => one.split('-')[1])
  await eventually(() => ofSecond().length === 4, 'the messages')
  t.deepEqual(ofSecond(), ['register', 'unregister', 'register', 'unregister'])

  await redis.sendCommand(['ACL', 'SETUSER', 'narrow', 'on', '>pw', `~${hash}_*`, '&*', '+@all'])
  const narrow = open(url.replace('//', '//narrow:pw@'), openRedis)
  await t.notThrowsAsync(() => narrow.keep(), 'a user without the right to the hash')
  await narrow.remove()
})
