// Registering at ZooKeeper. test/kv has the same with a real one.
import test from 'ava'
import { openZooKeeper } from '../../../../gateway/discovery/registry/zookeeper.ts'
import { FakeZooKeeper } from './fake-zookeeper.ts'
import { HttpRegistry, open } from './http-registry.ts'

const node = '/registry/zk/default/10.0.0.21:8091'

test('creates an ephemeral node below persistent ones, and removes it', async (t) => {
  const server = await FakeZooKeeper.start(t)
  const registry = open(`zookeeper://u:p%40ss:1@127.0.0.1:${server.port}/apps/seata?cluster=c1`, openZooKeeper)
  await registry.keep()
  await registry.keep()
  const path = '/apps/seata/registry/zk/c1'
  const parents = ['/apps', '/apps/seata', '/apps/seata/registry', '/apps/seata/registry/zk', path]
  t.deepEqual([...server.nodes], [...parents.map((name) => [name, 0n]), [`${path}/10.0.0.21:8091`, 1n]] as never)
  t.deepEqual(server.logins, ['digest u:p@ss:1'])
  await registry.remove()
  t.deepEqual([...server.nodes.keys()], parents)
})

test('continues its session after a lost connection, and begins another when it has expired', async (t) => {
  const server = await FakeZooKeeper.start(t)
  const registry = open(`zookeeper://127.0.0.1:${server.port}`, openZooKeeper)
  await registry.keep()
  server.drop()
  await t.throwsAsync(() => registry.keep())
  await registry.keep()
  t.is(server.nodes.get(node), 1n)
  server.expire()
  await t.throwsAsync(() => registry.keep())
  t.false(server.nodes.has(node))
  await registry.keep()
  t.is(server.nodes.get(node), 2n)
  await registry.remove()
})

test('replaces the node of an earlier process, which would disappear with its session', async (t) => {
  const server = await FakeZooKeeper.start(t)
  const [killed, restarted] = [0, 1].map(() => open(`zookeeper://127.0.0.1:${server.port}`, openZooKeeper))
  await killed!.keep()
  await restarted!.keep()
  t.is(server.nodes.get(node), 2n)
  await killed!.remove()
  t.is(server.nodes.get(node), 2n)
  await restarted!.remove()
})

test('two gateways with one address do not take the node from each other again and again', async (t) => {
  const server = await FakeZooKeeper.start(t)
  const [first, second] = [0, 1].map(() => open(`zookeeper://127.0.0.1:${server.port}`, openZooKeeper))
  for (const registry of [first, second, first]) await registry!.keep()
  t.is(server.nodes.get(node), 2n)
  await second!.remove()
  await first!.keep()
  t.is(server.nodes.get(node), 1n)
  await first!.remove()
})

test('asks the next server when one is gone or is no ZooKeeper', async (t) => {
  const [http, server] = [await HttpRegistry.start(t, () => 200), await FakeZooKeeper.start(t)]
  const registry = open(`zookeeper://127.0.0.1:${http.port},127.0.0.1:${server.port}`, openZooKeeper)
  await t.throwsAsync(() => registry.keep(), { message: /^127\.0\.0\.1:\d+: this is no ZooKeeper server$/ })
  await registry.keep()
  t.true(server.nodes.has(node))
  await registry.remove()
})
