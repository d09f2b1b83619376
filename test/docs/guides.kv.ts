// Follows the guides that need etcd, Redis or a database.
import test from 'ava'
import { GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { EtcdServers } from '../kv/etcd.ts'
import { RedisServer } from '../kv/redis-server.ts'
import { connect } from '../support/app.ts'
import { runSql, startMariaDb } from '../support/databases.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { systemPort } from '../support/ports.ts'
import { Guide } from './guide.ts'
import { blocksOf, commandsOf } from './markdown.ts'

longTest('docs/kv.md starts and checks an etcd', async (t) => {
  const flags = blocksOf('docs/kv.md', 'text').find((block) => block.startsWith('--'))!
  const etcd = await EtcdServers.start(1, flags.trim().split(' '))
  t.teardown(() => etcd.stop())
  t.regex(await new Guide(t, { 'etcd://10.0.0.1:2379': etcd.url }).follow('docs/kv.md'), /promises are kept/)
})

test.serial('docs/registries.md registers a gateway', async (t) => {
  const redis = await RedisServer.start()
  t.teardown(() => redis.end())
  const guide = new Guide(t, { '10.0.0.5:6379': `127.0.0.1:${redis.port}` })
  await guide.follow('docs/registries.md')
  const { host, httpPort } = guide.servers[0]!
  const health = async () => (await fetch(`http://${host}:${httpPort}/health/detail`)).text()
  await eventually(async () => (await health()).includes('"registered":true'))
  t.regex(await health(), /"registry":"redis:/)
})

longTest('the SQL of docs/on-call.md shows an undo log', async (t) => {
  const database = await startMariaDb()
  t.teardown(() => database.stop())
  const url = await database.createDatabase()
  await runSql(
    url,
    "CREATE TABLE undo_log AS SELECT 'XID' xid, 'serializer=jackson' context, BINARY '{}' rollback_info"
  )
  const [row] = await runSql(url, blocksOf('docs/on-call.md', 'sql')[0]!)
  t.deepEqual(Object.values(row), ['serializer=jackson', '{}'])
})

longTest('docs/backup.md and docs/cluster.md turn one process with an open transaction into a cluster', async (t) => {
  const guide = new Guide(t)
  await guide.run('fastify-seata start --kv sqlite:/var/lib/seata')
  const single = guide.servers.pop()!
  const before = await connect(t, single)
  await before.registerTM()
  const { xid } = await before.begin('open', 600_000)
  await single.stop()
  await guide.follow('docs/backup.md')

  // Each machine has its own folder. The first node gets the restored one.
  const link = await systemPort()
  Object.assign(guide.words, {
    'n2 --kv etcd:./data': 'n2 --kv etcd:./n2',
    'n3 --kv etcd:./data': 'n3 --kv etcd:./n3',
    '10.0.0.11,10.0.0.12,10.0.0.13': '10.0.0.11:9091,10.0.0.12:9091,10.0.0.13:9091',
    ':9091': `:${link}`
  })
  const commands = commandsOf('docs/cluster.md')
  // No node is ready before all have started.
  await Promise.all(commands.splice(0, 4).map((command) => guide.run(command)))
  const at = (host: string) => guide.servers.find((server) => server.host === host)!
  guide.words[':7191'] = `:${at('127.0.0.11').httpPort}`
  const gateway = at('127.0.0.21')
  await eventually(async () => (await fetch(`http://${gateway.host}:${gateway.httpPort}/health`)).ok)
  const after = await connect(t, gateway)
  await after.registerTM()
  t.is((await after.commit(xid)).globalStatus, GlobalStatus.Committed)

  let output = ''
  for (const command of commands) output += await guide.run(command)
  t.regex(output, /growAbove is 70.*n3 has left the cluster/s)
})
