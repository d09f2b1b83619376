// The lead returns from a process that has ended, on real servers.
import test from 'ava'
import { longTest } from '../support/long-test.ts'
import { leadComesBack } from '../tc-core/cluster/leadership/successor.ts'
import { EtcdServers } from './etcd.ts'
import { RedisServer } from './redis-server.ts'

test.serial('etcd: a coordinator serves again when the one that took the lead is gone', async (t) => {
  const servers = await EtcdServers.start(1)
  t.teardown(() => servers.stop())
  await leadComesBack(t, servers.url)
})

longTest('redis: a coordinator serves again when the one that took the lead is gone', async (t) => {
  const server = await RedisServer.start()
  t.teardown(() => server.end())
  await leadComesBack(t, `redis://127.0.0.1:${server.port}`)
})
