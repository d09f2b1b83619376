// Registering at Nacos, in its versions 2 and 3, alone and as a cluster.

import test from 'ava'
import { openNacos } from '../../../../gateway/discovery/registry/nacos.ts'
import { NotListed } from '../../../../gateway/discovery/registry/registry.ts'
import { FakeNacos, type NacosOptions } from './fake-nacos.ts'
import { HttpRegistry, open } from './http-registry.ts'

const password = 'p@ss/w%rd+ &=:1'
const login = `nacos:${encodeURIComponent(password)}`

const VERSIONS: readonly NacosOptions[] = [
  { version: '2.5.1' },
  { version: '3.0.3' },
  { version: '3.0.3', withoutV1: true },
  { version: '3.2.1' },
  { version: '3.2.2' }
]

for (const options of VERSIONS) {
  const name = `Nacos ${options.version}${options.withoutV1 ? ' without the API v1' : ''}`

  test(`${name}: every member of a cluster lists the gateway, also after a restart, until it leaves`, async (t) => {
    const nacos = await FakeNacos.start(t, { ...options, members: 3, password })
    const query = 'namespace=3b1f-d&group=TX%2BGROUP&application=my-seata&cluster=c1'
    const registry = open(`nacos://${login}@${nacos.hosts}?${query}`, openNacos)
    await registry.keep()
    t.deepEqual(nacos.clusters, ['c1', 'c1', 'c1'])
    const [instance] = nacos.instances[0]!.values()
    t.like(instance, { service: '3b1f-d/TX+GROUP@@my-seata', ip: '10.0.0.21', port: 8091 })
    await registry.keep()
    t.is([...nacos.instances[0]!.values()][0], instance, 'a heartbeat is no news for clients')
    for (const known of nacos.instances) known.clear()
    await registry.keep()
    t.deepEqual(nacos.clusters, ['c1', 'c1', 'c1'])
    await registry.remove()
    t.deepEqual(nacos.clusters, ['', '', ''])
  })

  test(`${name}: the entry of an earlier process in another cluster is replaced`, async (t) => {
    const nacos = await FakeNacos.start(t, options)
    const [earlier, later] = ['old', 'new'].map((name) => open(`nacos://${nacos.hosts}?cluster=${name}`, openNacos))
    await earlier!.keep()
    await later!.keep()
    t.deepEqual(nacos.clusters, ['new'])
    await t.throwsAsync(() => earlier!.keep(), { instanceOf: NotListed })
  })
}

test('one address is enough for a cluster that forwards requests; for another one the gateway says so', async (t) => {
  for (const version of ['3.0.3', '3.2.2', '3.2.1'] as const) {
    const nacos = await FakeNacos.start(t, { version, members: 3 })
    const registry = open(`nacos://127.0.0.1:${nacos.servers[0]!.port}`, openNacos)
    if (version === '3.2.1') await t.throwsAsync(() => registry.keep(), { message: /name all of its members/ })
    else await registry.keep().then(() => t.deepEqual(nacos.clusters, ['default', 'default', 'default']))
  }
})

test('an instance that an operator has taken offline is not registered', async (t) => {
  const nacos = await FakeNacos.start(t)
  const registry = open(`nacos://${nacos.hosts}`, openNacos)
  await registry.keep()
  for (const instance of nacos.instances[0]!.values()) instance.enabled = false
  await t.throwsAsync(() => registry.keep(), { instanceOf: NotListed, message: /offline/ })
})

test('a user who may only write registers, and does not log in again and again', async (t) => {
  const nacos = await FakeNacos.start(t, { password })
  nacos.mayRead = false
  const registry = open(`nacos://${login}@${nacos.hosts}`, openNacos)
  await registry.keep()
  await registry.keep()
  nacos.servers[0]!.take()
  await registry.keep()
  t.deepEqual(nacos.servers[0]!.take(), ['PUT /nacos/v1/ns/instance/beat'])
})

test('a user in the URL does no harm if Nacos needs no login, and is used when it begins to', async (t) => {
  const nacos = await FakeNacos.start(t)
  const registry = open(`nacos://${login}@${nacos.hosts}`, openNacos)
  await registry.keep()
  t.deepEqual(nacos.clusters, ['default'])
  nacos.password = password
  await t.notThrowsAsync(() => registry.keep())
})

test('logs in again when the token has expired, and says when the login is refused', async (t) => {
  const nacos = await FakeNacos.start(t, { version: '3.0.3', password })
  const registry = open(`nacos://${login}@${nacos.hosts}`, openNacos)
  await registry.keep()
  nacos.token++
  await registry.keep()
  nacos.token++
  nacos.password = 'another'
  const message = /^127\.0\.0\.1:\d+: HTTP 403 \(the login is refused\): unknown user!/
  await t.throwsAsync(() => registry.keep(), { message })
})

test('says why Nacos refuses the entry, and when it is at another path', async (t) => {
  const nacos = await FakeNacos.start(t)
  const keep = (rest: string) => () => open(`nacos://${nacos.hosts}${rest}`, openNacos).keep()
  await t.throwsAsync(keep('?cluster=sh_1'), { message: "HTTP 400: Param 'cluster' is illegal" })
  await t.throwsAsync(keep('/'), { message: 'HTTP 404: there is no Nacos at this path' })
})

test('uses the next server when one is gone', async (t) => {
  for (const version of ['2.5.1', '3.2.1'] as const) {
    const [gone, nacos] = [await HttpRegistry.start(t, () => 200), await FakeNacos.start(t, { version, password })]
    await gone.stop()
    const registry = open(`nacos://${login}@127.0.0.1:${gone.port},${nacos.hosts}`, openNacos)
    await registry.keep()
    await nacos.servers[0]!.stop()
    const refused = '127\\.0\\.0\\.1:\\d+: connect ECONNREFUSED 127\\.0\\.0\\.1:\\d+'
    await t.throwsAsync(() => registry.keep(), { message: new RegExp(`^${refused}; ${refused}$`) })
  }
})
