// Follows the guides that need etcd, Redis or a database.

import { readFileSync } from 'node:fs'
import test from 'ava'
import { createClient } from '../../plugin/client/index.ts'
import { GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { EtcdServers } from '../kv/etcd.ts'
import { ManagedNodes } from '../kv/managed.ts'
import { RedisServer } from '../kv/redis-server.ts'
import { createCertificate } from '../plugin/security/tls/certificates.ts'
import { connect } from '../support/app.ts'
import { runSql, startMariaDb } from '../support/databases.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { Guide } from './guide.ts'
import { blocksOf, commandsOf, read } from './markdown.ts'
import { isElsewhere } from './snippets.ts'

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
  'a backup and docs/guides/operate/cluster.md turn one process with an open transaction into a cluster',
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
      '/etc/fastify-seata': '.',
      '"KEY"': 'k'.repeat(32),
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
    await guide.run('fastify-seata backup seata.backup --kv sqlite:/var/lib/seata')
    const [restore] = /fastify-seata restore \S+ --kv etcd:[^`]+/.exec(read('docs/guides/operate/backup.md'))!
    await guide.run(`${restore} --planned-move`)

    const commands = commandsOf('docs/guides/operate/cluster.md')
    const { cert, key } = createCertificate({ names: ['127.0.0.1', '127.0.0.21'] })
    for (const [name, text] of Object.entries({ 'seata.pem': cert, 'seata.key': key, 'ca.pem': cert }))
      guide.write(name, text)
    guide.write('seata.yml', blocksOf('docs/guides/operate/cluster.md', 'yaml')[0]!)
    await guide.run(`SEATA_CLUSTER_KEY=${'k'.repeat(32)} SEATA_TLS_CA=ca.pem`)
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

longTest('the guides to production and backup lead to two secured peers, and restore them', async (t) => {
  const [production, backup] = ['docs/guides/operate/production.md', 'docs/guides/operate/backup.md']
  const secretKey = 's'.repeat(64)
  const database = await startMariaDb()
  t.teardown(() => database.stop())
  const [url, restored] = [await database.createDatabase(), await database.createDatabase()]
  await runSql(url, 'SET GLOBAL innodb_flush_log_at_trx_commit = 1')
  const guide = new Guide(t, {
    'mysql://seata:secret@10.0.0.9/seata': url,
    'mysql://seata:secret@10.0.0.9/restored': restored,
    '"SECRET"': secretKey,
    '/etc/fastify-seata': '.'
  })
  const secrets = await guide.run('echo a long password | fastify-seata password; fastify-seata token')
  const printed = (name: string) => new RegExp(`^${name}: (.*)`, 'm').exec(secrets)![1]!
  Object.assign(guide.words, {
    PASSWORD: `password: ${printed('password')}`,
    HASH: `hash: ${printed('hash')}`,
    '=TOKEN': `=${printed('token')}`
  })
  const [access, config] = blocksOf(production, 'yaml')
  guide.write('access.yml', access!)
  guide.write('seata.yml', config!)

  async function run(commands: string[]): Promise<string> {
    let output = ''
    for (const command of commands) {
      const showsBoth = async () => (await guide.run(`${command} || true`)).includes(blocksOf(production, 'text')[2]!)
      if (command.endsWith('status')) await eventually(showsBoth, 'both peers')
      // On a busy machine, status may report an overload.
      else output += await guide.run(command)
      guide.words['10.0.0.21:7091'] = `127.0.0.21:${guide.servers[0]?.httpPort}`
    }
    return output
  }
  const commands = commandsOf(production).filter((line) => !isElsewhere(line))
  t.regex(await run(commands), /promises are kept.*"storeId":"/s)
  const options = {
    applicationId: 'orders',
    servers: guide.servers.map(({ host, port }) => `${host}:${port}`),
    tls: { ca: readFileSync(`${guide.folder}/ca.pem`) }
  }
  await t.throwsAsync(createClient(options), { code: 'SEATA_REFUSED' })
  const client = await createClient({ ...options, accessKey: 'shop', secretKey })
  const [save, verify, restore, list, declare, , , endHold] = commandsOf(backup)
  const undone: string[] = []
  const stock = { fence: false, prepare() {}, commit() {}, rollback: (item: string) => void undone.push(item) } as const
  const reserve = client.tcc<string>('stock', stock)
  const backedUp = Promise.withResolvers<void>()
  const xids = new Map<string, string>()
  const orders = ['protected', 'forgotten'].map((item) =>
    client.transaction({ timeout: 600_000 }, async ({ xid }) => {
      await reserve(item)
      xids.set(item, xid)
      await backedUp.promise
    })
  )
  await eventually(() => xids.size === 2, 'both branches')
  await run([save!, verify!])
  backedUp.resolve()
  await Promise.all(orders)
  await client.close()

  await Promise.all(guide.servers.splice(0).map((server) => server.stop()))
  const pinned = `storeId: ${/--store-id (\S+),/.exec(await guide.run(restore!))![1]}`
  const fromStart = commands.slice(commands.findIndex((line) => line.startsWith('fastify-seata start')))
  guide.write('seata.yml', config + pinned)
  await t.throwsAsync(guide.run(fromStart[0]!), { message: /the store should have the id/ })
  guide.write('seata.yml', config!.replace(/^kv: .*/, blocksOf(backup, 'yaml')[0]!.replace(/storeId: .*/, pinned)))
  await run(fromStart)
  const servers = guide.servers.map(({ host, port }) => `${host}:${port}`)
  const service = await createClient({ ...options, servers, accessKey: 'shop', secretKey })
  t.teardown(() => service.close())
  service.tcc<string>('stock', stock)

  const xid = xids.get('protected')!
  Object.assign(guide.words, { XID: xid, '--reason': `--yes --confirm 'declare committed ${xid}' --reason` })
  t.regex(await run([list!, declare!]), /Begin.*Done/s)
  const forgotten = xids.get('forgotten')!
  guide.words['--reason'] = '--reason'
  await guide.run(
    `fastify-seata tx declare ${forgotten} --outcome rolled-back --reason test --confirm 'declare rolled-back ${forgotten}'`
  )
  await guide.run(`${endHold} --yes`)
  await eventually(async () => (await guide.run(list!)).includes('No transaction'), 'phase two')
  t.deepEqual(undone, ['forgotten'])
})
