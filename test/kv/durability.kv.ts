// A server starts no work on a store that one crash can rewind, and does on a healthy store of every kind.
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { createClient } from '../../plugin/client/index.ts'
import { STORE_KINDS, type StoreName } from '../../tc-core/base/store-kinds.ts'
import { checked } from '../../tc-core/storage/durability.ts'
import { openStorage } from '../../tc-core/storage/open.ts'
import { BranchType, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { Cluster } from '../e2e/cluster.ts'
import { type Peer, Peers } from '../e2e/peers.ts'
import { startApp } from '../support/app.ts'
import { runCommand } from '../support/command.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually } from '../support/eventually.ts'
import { recordingLog } from '../support/log.ts'
import { longTest } from '../support/long-test.ts'
import { connect, ServerProcess } from '../support/processes.ts'
import { skipUnless } from '../support/skip.ts'
import { type Product, runSql, SqlServer } from '../support/sql-server.ts'
import { startStandIn } from '../tc-core/storage/redis/quarkdb-stand-in.ts'
import { EtcdServers } from './etcd.ts'
import { buildRaftkv, command, RaftkvServers } from './raftkv-servers.ts'
import { RedisCluster } from './redis-cluster.ts'
import { RedisServer } from './redis-server.ts'

const REFUSED = /one crash can rewind .* durable=no/
const LAZY = ['--appendfsync', 'everysec']

async function redis(t: ExecutionContext, options: readonly string[] = []) {
  const server = await RedisServer.start(options)
  t.teardown(() => server.end())
  const send = (line: string) => command(`127.0.0.1:${server.port}`, ...line.split(' '))
  await eventually(async () => (await send('PING').catch(() => '')) === 'PONG', 'the start of Redis')
  return { url: `redis://127.0.0.1:${server.port}`, send }
}

async function database(t: ExecutionContext, product: Product): Promise<string> {
  return (await SqlServer.start(t, product)).createDatabase()
}

async function clientOf(t: ExecutionContext, { port }: { port: number }) {
  const client = await connect(t, { port })
  await Promise.all([client.registerTM(), client.registerRM('db')])
  return client
}

/** Why a transaction cannot begin there; empty if it has begun. */
const refusalAt = async (t: ExecutionContext, at: { port: number }) => (await (await clientOf(t, at)).begin()).msg ?? ''
const probe = (httpPort: number | string) => fetch(`http://127.0.0.1:${httpPort}/health?probe=ready`)
const isReady = async (httpPort: number | string) => (await probe(httpPort)).ok
const has = async (httpPort: number | string, problem: string) =>
  (await (await fetch(`http://127.0.0.1:${httpPort}/api/v1/problems`)).text()).includes(`"${problem}"`)

function start(t: ExecutionContext, kv: string, ...flags: string[]) {
  return new ServerProcess(t, ['start', '--kv', kv, '--port', '0', '--http-port', '0', ...flags])
}

type Start = (t: ExecutionContext) => Promise<string> | string
const folder = (scheme: string) => (t: ExecutionContext) => `${scheme}:${temporaryDirectory(t)}`

/** The type makes a new kind of store need an entry. */
const HEALTHY: Record<StoreName, Record<string, Start>> = {
  sqlite: { SQLite: folder('sqlite') },
  lmdb: { LMDB: folder('lmdb') },
  memory: { memory: () => 'memory:' },
  managedEtcd: { 'a managed etcd': folder('etcd') },
  etcd: {
    async etcd(t) {
      const servers = await EtcdServers.start(1)
      t.teardown(() => servers.stop())
      return servers.url
    }
  },
  redis: {
    Redis: async (t) => (await redis(t)).url,
    async 'a Redis Cluster'(t) {
      const cluster = await RedisCluster.start()
      t.teardown(() => cluster.end())
      return cluster.url
    },
    raftkv: async (t) => (await RaftkvServers.start(t, buildRaftkv(t), 1)).url,
    QuarkDB: async (t) => (await startStandIn(t)).url
  },
  mysql: { MariaDB: (t) => database(t, 'MariaDB'), MySQL: (t) => database(t, 'MySQL') },
  postgres: { PostgreSQL: (t) => database(t, 'PostgreSQL') }
}

for (const { name: kind } of STORE_KINDS)
  for (const [name, open] of Object.entries(HEALTHY[kind]))
    skipUnless(name !== 'MySQL' || process.env.MYSQLD, 'needs MYSQLD')(`healthy: ${name} passes`, async (t) => {
      const url = await open(t)
      const check = (kv: string) => runCommand(['node', '--kv', kv, '--check'])
      for (const kv of [url, `${url}${url.includes('?') ? '&' : '?'}durable=no`]) {
        const lines = await check(kv)
        t.regex(lines.at(-1)!, /^The settings are valid/)
        // The note only repeats what the URL has told.
        t.notRegex(lines.join('\n').replace(/^note: durable=no .*/m, ''), /rewind/)
        if (!url.includes('://')) t.notRegex(lines.join('\n'), /durable=no/)
      }
      if (kind !== 'managedEtcd') return void t.is(await refusalAt(t, await startApp(t, { kv: url })), '')
      const cluster = new Cluster(t, url)
      await cluster.node('n1')
      t.is(await refusalAt(t, await cluster.gateway()), '')
    })

for (const flags of [[], ['--peers'], ['--workers', '2']])
  test.serial(`start ${flags}: open transactions go on, and new ones once the store is repaired`, async (t) => {
    const { url, send } = await redis(t)
    const first = start(t, url, ...flags)
    const before = await first.ready()
    await send('CONFIG SET appendfsync everysec')
    await eventually(() => has(before.httpPort, 'store-unsafe'), 'the alert')
    t.true(await isReady(before.httpPort))
    const client = await clientOf(t, before)
    const { xid } = await client.begin('open', 600_000)
    await first.kill('SIGTERM')

    const second = start(t, url, ...flags)
    const after = await second.ready()
    t.regex(await refusalAt(t, after), REFUSED)
    t.regex(await (await probe(after.httpPort)).text(), /set appendfsync always.*durable=no/)
    t.regex(second.stderr, /no transaction begins, because one crash/)
    await eventually(() => has(after.httpPort, 'store-not-durable'), 'the problem')
    const again = await clientOf(t, after)
    t.like(await again.register(xid, 'db', BranchType.AT, 't:1'), { resultCode: 1 })
    t.like(await again.commit(xid), { globalStatus: GlobalStatus.Committed })
    await t.notThrowsAsync(runCommand(['backup', join(temporaryDirectory(t), 'backup'), '--kv', url]))

    await send('CONFIG SET appendfsync always')
    await eventually(async () => (await refusalAt(t, after)) === '', 'a new transaction')
    await eventually(() => isReady(after.httpPort), 'readiness')
    await eventually(async () => !(await has(after.httpPort, 'store-not-durable')), 'the end of the problem')
  })

test.serial('Redis: a replica does not vouch for a primary that has not answered', async (t) => {
  const primary = await redis(t, LAZY)
  const replica = await redis(t, ['--replicaof', '127.0.0.1', new URL(primary.url).port])
  const storage = await openStorage(`${primary.url},${new URL(replica.url).host}`)
  await primary.send('SHUTDOWN').catch(() => {})
  const served = await checked(storage, recordingLog())
  t.teardown(() => served.close())
  t.regex(served.whyNotDurable ?? '', /has not told its settings/)
})

test.serial(
  'Redis: durable=no accepts the risk, and durable=yes does not vouch for a file that is flushed late',
  async (t) => {
    const { url, send } = await redis(t, LAZY)
    let clusters = 0
    const refusal = async (query = '') =>
      refusalAt(t, await startApp(t, { kv: url + query, cluster: `c${++clusters}` }))
    t.regex(await refusal('?durable=yes'), REFUSED)
    t.is(await refusal('?durable=no'), '')
    await t.throwsAsync(refusal('?durable=maybe'), { message: /durable is yes or no/ })
    await t.throwsAsync(runCommand(['start', '--kv', url, '--check']), { message: /appendfsync always.*durable=no/ })
    await send('CONFIG SET appendfsync always')
    for (const hidden of ['config', 'info']) {
      await send(`ACL SETUSER default +@all -${hidden}`)
      t.regex(await refusal(), REFUSED, hidden)
      t.is(await refusal('?durable=yes'), '')
    }
    const waiting = await startApp(t, { kv: url })
    await send('ACL SETUSER default +@all')
    await eventually(async () => (await refusalAt(t, waiting)) === '', 'a transaction, once the settings can be read')
  }
)

test.serial('MariaDB: both logs need a flush at each commit, also in db mode', async (t) => {
  const server = await SqlServer.start(t, 'MariaDB')
  const url = await server.createDatabase()
  const check = (query = '') =>
    runCommand(['start', '--check'], { STORE_MODE: 'db', SEATA_STORE_DB_URL: `jdbc:${url}${query}` })
  await t.notThrowsAsync(check())
  t.regex((await check('?durable=yes')).join(), /nothing has checked that/)
  await server.set('sync_binlog', 0)
  await t.throwsAsync(check('?durable=yes'), { message: /sync_binlog is 0/ })
  await t.throwsAsync(check(), { message: /sync_binlog is 0: set it to 1.*durable=no/ })
  await server.set('sync_binlog', 1)
  await server.set('innodb_flush_log_at_trx_commit', 2)
  await t.throwsAsync(check(), { message: /innodb_flush_log_at_trx_commit is 2: set it to 1.*durable=no/ })
  await t.notThrowsAsync(check('?durable=no'))
  await t.throwsAsync(check('?durable=yes'), { message: /innodb_flush_log_at_trx_commit is 2/ })
  t.deepEqual(await runSql(url, 'SHOW TABLES'), [])
  t.regex(await refusalAt(t, await startApp(t, { kv: url })), REFUSED)
})

test.serial('PostgreSQL: our commits are synchronous whatever the server says, but need fsync', async (t) => {
  const server = await SqlServer.start(t, 'PostgreSQL')
  const url = await server.createDatabase()
  await runSql(url, `ALTER ROLE CURRENT_USER SET synchronous_commit = off`)
  const storage = await openStorage(url)
  t.teardown(() => storage.close())
  // A deferred trigger runs as a part of the commit.
  await runSql(
    url,
    `CREATE TABLE public.seen (setting text);
     CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS
       $$ BEGIN INSERT INTO public.seen VALUES (current_setting('synchronous_commit')); RETURN NULL; END $$;
     CREATE CONSTRAINT TRIGGER note AFTER INSERT OR UPDATE OR DELETE ON fastify_seata.fastify_seata_log
       INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note()`
  )
  const lane = storage.lane('0')
  await lane.setIfAbsent('a', Buffer.from('1'))
  await lane.set('a', Buffer.from('2'))
  await lane.delete(['a'])
  t.deepEqual(await runSql(url, 'SELECT setting FROM seen'), Array(3).fill({ setting: 'on' }))
  t.like((await storage.members!()!)[0]![0], { unsafe: [] })
  await server.set('fsync', 0)
  await eventually(async () => (await storage.members!()!)[0]![0]!.lazy!.length > 0, 'the new setting')
  t.regex(await refusalAt(t, await startApp(t, { kv: url })), REFUSED)
  t.is(await refusalAt(t, await startApp(t, { kv: `${url}?durable=yes`, cluster: 'told' })), '')

  // What Neon shows. The check writes nothing, so it needs no such standby.
  const check = () => runCommand(['start', '--check', '--kv', url])
  await server.sql(`ALTER DATABASE "${new URL(url).pathname.slice(1)}" SET neon.timeline_id = '01ab'`)
  await t.throwsAsync(check(), { message: /fsync is off/ })
  await server.sql("ALTER SYSTEM SET synchronous_standby_names = 'walproposer'")
  await server.sql('SELECT pg_reload_conf()')
  await eventually(() => check().then(Boolean, () => false), 'a passed check')
})

skipUnless(process.env.MYSQLD, 'needs MYSQLD')('MySQL: a disabled redo log fails the check', async (t) => {
  const server = await SqlServer.start(t, 'MySQL')
  const check = ['start', '--check', '--kv', await server.createDatabase()]
  await t.notThrowsAsync(runCommand(check))
  await server.sql('ALTER INSTANCE DISABLE INNODB REDO_LOG')
  await t.throwsAsync(runCommand(check), { message: /the redo log is disabled/ })
})

for (const flags of [[], ['--workers', '2']])
  (flags.length > 0 ? longTest : test.serial)(
    `a server that fails the check leaves the store to one that serves: ${flags}`,
    async (t) => {
      const { url, send } = await redis(t)
      const first = await start(t, url, ...flags).ready()
      await send('CONFIG SET appendfsync everysec')
      const second = start(t, url, ...flags)
      await eventually(() => second.stderr.includes('another process leads this store'), 'the wait')
      t.is(await refusalAt(t, first), '')
      await send('CONFIG SET appendfsync always')
      t.is(await refusalAt(t, await second.ready()), '')
    }
  )

test.serial('a peer that fails the check leaves the store to a server without peers', async (t) => {
  const { url, send } = await redis(t)
  const first = await start(t, url).ready()
  await send('CONFIG SET appendfsync everysec')
  const peer = start(t, url, '--peers')
  await eventually(() => peer.stderr.includes('another process leads this store'), 'the wait')
  t.is(await refusalAt(t, first), '')
  await send('CONFIG SET appendfsync always')
  t.is(await refusalAt(t, await peer.ready()), '')
})

test.serial('a node that fails the check leaves the store to a server without peers', async (t) => {
  const { url, send } = await redis(t)
  const first = await start(t, url).ready()
  await send('CONFIG SET appendfsync everysec')
  const node = new ServerProcess(t, ['node', '--name', 'n1', '--kv', url, '--link', '127.0.0.1:0', '--http-port', '0'])
  await eventually(() => node.stderr.includes('another process leads this store'), 'the wait')
  t.like(await node.kill('SIGTERM'), { code: 0 })
  t.is(await refusalAt(t, first), '')
})

test.serial('a crashed peer in the cluster log does not let a peer that fails the check take the store', async (t) => {
  const { url, send } = await redis(t)
  const crashed = start(t, url, '--peers')
  await crashed.ready()
  await crashed.kill('SIGKILL')
  const first = await start(t, url).ready()
  await send('CONFIG SET appendfsync everysec')
  const peer = start(t, url, '--peers')
  await eventually(() => peer.stderr.includes('another process leads this store'), 'the wait')
  t.is(await refusalAt(t, first), '')
})

test.serial('a peer that waits stops no payments at the others, and stays out of their discovery', async (t) => {
  const { url, send } = await redis(t)
  const peers = new Peers(t, url, '--peers', '--fragments', '4')
  const serving = await peers.start()
  await send('CONFIG SET appendfsync everysec')
  const waiting = await peers.start()
  const leads = async () =>
    (await peers.get('/health/detail', waiting)).replicas.some(({ role }: any) => role === 'leader')
  await eventually(leads, 'a lead at the waiting peer')
  t.regex(await refusalAt(t, waiting), REFUSED)
  t.false(await isReady(new URL(waiting.url).port))
  await eventually(() => has(new URL(serving.url).port, 'store-not-durable'), 'the problem at the other peer')
  const client = await clientOf(t, serving)
  for (let i = 0; i < 40; i++) t.like(await client.begin(), { resultCode: 1 })
  const own = await createClient({
    servers: [waiting, serving].map(({ port }) => `127.0.0.1:${port}`),
    applicationId: 'shop'
  })
  t.teardown(() => own.close())
  for (let i = 0; i < 4; i++) t.true(await own.transaction({ name: 'order' }, () => true))
  await own.close()
  const listed = async (peer = serving) => JSON.stringify(await peers.get('/metadata/v1/cluster?group=default', peer))
  const isListedAt = async (peer: Peer) => new RegExp(`\\b${waiting.port}\\b`).test(await listed(peer))
  await eventually(async () => !(await isListedAt(serving)), 'discovery without the waiting peer')
  await peers.end('SIGTERM', serving)
  await eventually(() => isListedAt(waiting), 'the last peer in discovery')
  const accepting = await peers.start('--kv', `${url}?durable=no`)
  await peers.leader()
  await eventually(async () => {
    const { members } = await peers.get('/api/v1/cluster', accepting)
    return members.every(({ up }: any) => up) && (await listed(accepting)).includes(String(accepting.port))
  }, 'the new peer')
  await eventually(async () => !(await isListedAt(accepting)), 'discovery without the waiting peer, again')
})

test.serial('nodes: begins are refused only while no running node has passed the check, for any store', async (t) => {
  const [first, second] = [await redis(t), await redis(t, LAZY)]
  const cluster = new Cluster(t, first.url, [])
  const node = (name: string, query = '') => cluster.node(name, undefined, { args: ['--stores', second.url + query] })
  const waiting = [await node('n1'), await node('n2')]
  const gateway = await cluster.gateway()
  t.regex(await refusalAt(t, gateway), REFUSED)
  await eventually(() => has(gateway.httpPort, 'store-not-durable'), 'the problem')
  // The parameter does not make it another store.
  const accepting = await node('n3', '?durable=no')
  await eventually(() => isReady(accepting.httpPort), 'the node that accepts the risk')
  await eventually(async () => (await refusalAt(t, gateway)) === '', 'a transaction')
  for (const { httpPort } of waiting) t.false(await isReady(httpPort))
  await accepting.process.kill('SIGKILL')
  await eventually(async () => REFUSED.test(await refusalAt(t, gateway)), 'a refusal')
  await second.send('CONFIG SET appendfsync always')
  for (const { httpPort } of waiting) await eventually(() => isReady(httpPort), 'a ready node')
  t.is(await refusalAt(t, gateway), '')
})
