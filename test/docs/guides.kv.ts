// Follows the guides that need etcd, Redis or a database.
import test from 'ava'
import { GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { EtcdServers } from '../kv/etcd.ts'
import { ManagedNodes } from '../kv/managed.ts'
import { RedisServer } from '../kv/redis-server.ts'
import { connect } from '../support/app.ts'
import { runSql, startMariaDb } from '../support/databases.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { Guide } from './guide.ts'
import { blocksOf, commandsOf } from './markdown.ts'

longTest('docs/reference/stores.md starts, checks and defragments an etcd', async (t) => {
  const flags = blocksOf('docs/reference/stores.md', 'text').find((block) => block.startsWith('--'))!
  const etcd = await EtcdServers.start(1, flags.trim().split(' '))
  t.teardown(() => etcd.stop())
  const guide = new Guide(t, { '10.0.0.1:2379': new URL(etcd.url).host })
  t.regex(
    await guide.follow('docs/reference/stores.md'),
    /promises are kept.*compacted revision.*Finished defragmenting/s
  )
})

test.serial('docs/guides/java/registries.md registers a gateway', async (t) => {
  const redis = await RedisServer.start()
  t.teardown(() => redis.end())
  const guide = new Guide(t, { '10.0.0.5:6379': `127.0.0.1:${redis.port}` })
  await guide.follow('docs/guides/java/registries.md')
  const { host, httpPort } = guide.servers[0]!
  const health = async () => (await fetch(`http://${host}:${httpPort}/health/detail`)).text()
  await eventually(async () => (await health()).includes('"registered":true'))
  t.regex(await health(), /"registry":"redis:/)
})

longTest('the SQL of docs/guides/operate/on-call.md shows an undo log', async (t) => {
  const database = await startMariaDb()
  t.teardown(() => database.stop())
  const url = await database.createDatabase()
  await runSql(
    url,
    "CREATE TABLE undo_log AS SELECT 'XID' xid, 'serializer=jackson' context, BINARY '{}' rollback_info"
  )
  const [row] = await runSql(url, blocksOf('docs/guides/operate/on-call.md', 'sql')[0]!)
  t.deepEqual(Object.values(row), ['serializer=jackson', '{}'])
})

longTest(
  'docs/guides/operate/backup.md and docs/guides/operate/cluster.md turn one process with an open transaction into a cluster',
  async (t) => {
    // Three machines become three folders and ports. The first node gets the restored folder.
    const names = ['n1', 'n2', 'n3']
    const nodes = await ManagedNodes.prepare(t, names)
    const links = names.map((name) => nodes.link(name)).join(',')
    const guide = new Guide(t, {
      ...Object.fromEntries(
        names.map((name) => [
          `${name} --kv etcd:./data`,
          `${name} --link ${nodes.link(name)} --kv etcd:${nodes.folder}/${name}`
        ])
      ),
      'etcd:./data': `etcd:${nodes.folder}/n1`,
      '10.0.0.11,10.0.0.12,10.0.0.13': links,
      '10.0.0.11:9091,10.0.0.12:9091,10.0.0.13:9091': links
    })
    await guide.run('fastify-seata start --kv sqlite:/var/lib/seata')
    const single = guide.servers.pop()!
    const before = await connect(t, single)
    await before.registerTM()
    const { xid } = await before.begin('open', 600_000)
    await single.stop()
    await guide.follow('docs/guides/operate/backup.md')

    const commands = commandsOf('docs/guides/operate/cluster.md')
    // No node is ready before all have started.
    await Promise.all(commands.splice(0, 4).map((command) => guide.run(command)))
    const n1 = guide.servers.find(({ host, port }) => `${host}:${port}` === nodes.link('n1'))!
    guide.words['10.0.0.11:7191'] = `${n1.host}:${n1.httpPort}`
    const gateway = guide.servers.find(({ host }) => host === '127.0.0.21')!
    await eventually(async () => (await fetch(`http://${gateway.host}:${gateway.httpPort}/health`)).ok)
    const after = await connect(t, gateway)
    await after.registerTM()
    t.is((await after.commit(xid)).globalStatus, GlobalStatus.Committed)

    let output = ''
    for (const command of commands) output += await guide.run(command)
    t.regex(output, /growAbove is 70.*n3 has left the cluster/s)
  }
)
