// Identical processes on real stores, under the judge, while they and their store are killed, replaced and paused.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { BranchType, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { read } from '../docs/markdown.ts'
import { Cluster } from '../e2e/cluster.ts'
import { conclude } from '../e2e/judged.ts'
import { Peers } from '../e2e/peers.ts'
import { createCertificate } from '../plugin/security/tls/certificates.ts'
import { runCommand } from '../support/command.ts'
import { runSql } from '../support/databases.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually, realSleep } from '../support/eventually.ts'
import { freeze } from '../support/freeze.ts'
import { longTest, longUnless } from '../support/long-test.ts'
import { freePort } from '../support/ports.ts'
import { connect, ServerProcess } from '../support/processes.ts'
import { type Product, SqlServer } from '../support/sql-server.ts'
import { EtcdServers } from './etcd.ts'
import { buildRaftkv, RaftkvServers } from './raftkv-servers.ts'

const SOME = 200

async function database(t: ExecutionContext, product: Product = 'PostgreSQL') {
  const server = await SqlServer.start(t, product)
  return { server, url: await server.createDatabase(), crash: () => server.kill().then(() => server.start()) }
}

const STORES = {
  MariaDB: (t: ExecutionContext) => database(t, 'MariaDB'),
  PostgreSQL: database,
  async raftkv(t: ExecutionContext) {
    const servers = await RaftkvServers.start(t, buildRaftkv(t))
    return { url: servers.url, crash: () => servers.killAll().then(() => servers.startAll()) }
  }
}

async function clientOf(t: ExecutionContext, { port }: { port: number }) {
  const client = await connect(t, { port })
  await Promise.all([client.registerTM(), client.registerRM('db')])
  return client
}

/** Begins a transaction that holds a row. The result checks at another process that it still does. */
async function holdRow(t: ExecutionContext, first: { port: number }) {
  const client = await clientOf(t, first)
  const { xid } = await client.begin('held', 600_000)
  t.like(await client.register(xid, 'db', BranchType.AT, 't:1'), { resultCode: 1 })
  const isHeldAt = async (later: { port: number }) => {
    const other = await clientOf(t, later)
    t.like(await other.status(xid), { globalStatus: GlobalStatus.Begin })
    t.true((await other.register((await other.begin()).xid, 'db', BranchType.AT, 't:1')).msg.includes(xid))
  }
  return { client, isHeldAt }
}

for (const [name, start] of Object.entries(STORES))
  for (const count of [2, 5])
    longUnless(count === 2 && name === 'MariaDB')(
      `${count} peers on ${name}: nothing is lost while they and the store are killed`,
      async (t) => {
        const store = await start(t)
        const peers = new Peers(
          t,
          store.url,
          '--peers',
          '--snapshot-records',
          '100',
          '--fragments',
          count === 2 ? '1' : '4'
        )
        await peers.growTo(count)
        const run = peers.load()
        const killLeader = async () => peers.end('SIGKILL', await peers.leader())
        for (const fault of [killLeader, store.crash, () => killLeader().then(store.crash)]) {
          await peers.growTo(count)
          await run.load.more(SOME)
          await fault()
          await run.load.more(SOME)
        }
        await conclude(t, peers, run)
      }
    )

longTest('scaling and replacing lose nothing, and those that are gone are forgotten', async (t) => {
  const { url } = await database(t)
  const peers = new Peers(t, url)
  await peers.start()
  const run = peers.load()
  const heartbeats = () => runSql(url, "SELECT k FROM fastify_seata.fastify_seata_log WHERE k LIKE '%:live}%'")
  const forgotten = async () => {
    await peers.settled()
    await eventually(async () => (await heartbeats()).length <= peers.all.length, 'the deletion of old heartbeats')
  }
  for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
    const replaceOldest = () => peers.start().then(() => peers.end(signal, peers.all[0]!))
    for (const step of [
      () => peers.growTo(5),
      () => peers.end(signal, ...peers.all.slice(0, 4)),
      () => peers.growTo(3),
      ...Array(3).fill(replaceOldest),
      // A key stays if all peers are killed between the removal of a member and the deletion of its key.
      forgotten,
      () => peers.end(signal, ...peers.all).then(() => peers.start())
    ]) {
      await step()
      await run.load.more(SOME)
    }
    await forgotten()
  }
  t.is((await heartbeats()).length, 1)
  // All are killed while a dead peer is still a member.
  await peers.growTo(3)
  await peers.end('SIGKILL', peers.all[0]!)
  await run.load.more(SOME)
  await peers.end('SIGKILL', ...peers.all)
  await peers.start()
  await run.load.more(SOME)
  await peers.settled()
  await conclude(t, peers, run)
})

longTest(
  'apps: no request fails when one blocks its event loop, and none at the other when it is killed',
  async (t) => {
    const peers = new Peers(t, (await database(t)).url)
    const [first, second] = [await peers.startApp(), await peers.startApp()]
    await peers.settled()
    const onBoth = peers.load()
    for (const { url } of [first, second, first]) await onBoth.load.more(SOME).then(() => fetch(`${url}/block`))
    await conclude(t, peers, onBoth)
    const leader = await peers.leader()
    const run = peers.load(leader === first ? second : first)
    await run.load.more(SOME)
    await peers.end('SIGKILL', leader)
    const killedAt = performance.now()
    await run.load.more(SOME)
    t.log(`${SOME} more transactions ${Math.round(performance.now() - killedAt)} ms after the kill`)
    await conclude(t, peers, run)
    t.deepEqual([onBoth.load.lastError, run.load.lastError], ['', ''])
    // The app ends only if the plugin has closed everything.
    await peers.end('SIGTERM', ...peers.all)
  }
)

longTest(
  'a peer that was forgotten during a pause joins again, and a new one can have the address of a killed one',
  async (t) => {
    const peers = new Peers(t, (await database(t)).url)
    const link = ['--peer-link', `127.0.0.1:${await freePort()}`]
    const paused = await peers.start(...link)
    await peers.start()
    const { isHeldAt } = await holdRow(t, paused)
    await freeze(peers.all.shift()!.process.child.pid!)
    await peers.settled()
    paused.process.child.kill('SIGCONT')
    peers.all.push(paused)
    await peers.settled()
    await isHeldAt(paused)
    await peers.end('SIGKILL', ...peers.all)
    await isHeldAt(await peers.start(...link))
    await peers.settled()
  }
)

longTest(
  'a store goes from one process to the next, to peers, and to nodes; a deposed process sends its clients away',
  async (t) => {
    const { url } = await database(t)
    const single = new Peers(t, url, '--peers=false')
    const first = await single.start()
    const { client, isHeldAt } = await holdRow(t, first)
    await isHeldAt(await single.start())
    await eventually(() => client.socket.destroyed && /sent away.*option peers/.test(first.process.stderr))
    await single.end('SIGTERM', first)
    const peers = new Peers(t, url)
    await peers.growTo(2)
    await isHeldAt(peers.all[1]!)
    await single.end('SIGTERM', ...single.all)
    await peers.end('SIGTERM', ...peers.all)
    const cluster = new Cluster(t, url)
    await cluster.node('n1')
    const gateway = await cluster.gateway()
    await cluster.settled(1)
    await isHeldAt(gateway)
  }
)

test.serial('operators see all peers at each one, and processes without the key get nothing', async (t) => {
  const { url, server } = await database(t)
  const peers = new Peers(t, url)
  await peers.growTo(2)
  await peers.settled()
  const peer = peers.all[1]!
  const command = async (...words: string[]) => (await runCommand([...words, '--at', peer.url])).join('\n')
  t.regex(await command('status'), /2 of 2 answer/)
  t.regex(await command('cluster', 'set', 'replicas=2'), /replicas/)
  t.regex(await (await fetch(`${peer.url}/metrics`)).text(), /^seata_.*node="peer:/m)
  await server.set('fsync', 'off')
  await eventually(async () => /fsync is off/.test(await command('status')), 'the problem')
  const [{ link, http }] = (await peers.get('/health/detail')).members
  await t.throwsAsync(fetch(`http://${http}/health`))
  const gateway = new ServerProcess(t, ['gateway', '--nodes', link, '--port', '0', '--http-port', '0'])
  await eventually(() => /cluster key/.test(gateway.stderr), 'the refusal')
  const stranger = await peers.start('--cluster-key', 'another'.repeat(5), '--open', 'api')
  t.regex((await peers.get('/health/detail', stranger)).trouble, /another cluster key/)
})

longTest('a backup of running peers is restored in another kind of database', async (t) => {
  const [from, to] = await Promise.all([database(t), database(t, 'MariaDB')])
  const { isHeldAt } = await holdRow(t, await new Peers(t, from.url).start())
  const file = join(temporaryDirectory(t), 'backup')
  await runCommand(['backup', file, '--kv', from.url])
  await runCommand(['restore', file, '--planned-move', '--kv', to.url])
  await isHeldAt(await new Peers(t, to.url).start())
})

test.serial('the command of the manual, given twice, serves the same transactions', async (t) => {
  const peers = new Peers(t, (await database(t, 'MariaDB')).url)
  const [, rest] = /^fastify-seata start --kv mysql:\S+ (.*)/m.exec(read('docs/concepts/deployments.md'))!
  const { isHeldAt } = await holdRow(t, await peers.start(...rest!.split(' ')))
  await isHeldAt(await peers.start(...rest!.split(' ')))
  await peers.settled()
})

longTest('two peers need few statements: under load at both, and when they are idle', async (t) => {
  const { url, server } = await database(t, 'MariaDB')
  const peers = new Peers(t, url)
  await peers.growTo(2)
  await peers.settled()
  const statementsOf = async (work: () => Promise<unknown>) => {
    const count = async () => Number((await server.sql("SHOW GLOBAL STATUS LIKE 'Questions'"))[0].Value)
    const before = await count()
    await work()
    return (await count()) - before
  }
  // Heartbeats in the store end some seconds after a start.
  let idle = 0
  await eventually(async () => (idle = (await statementsOf(() => realSleep(4_000))) / 4) <= 8, 'a quiet time')
  const clients = await Promise.all(peers.all.map((peer) => clientOf(t, peer)))
  const total = 10_000
  let left = total
  const call = async (_: unknown, caller: number) => {
    for (const client = clients[caller % 2]!; left-- > 0;) {
      const { xid } = await client.begin()
      await client.register(xid, 'db', BranchType.AT, `t:${caller}`)
      t.is((await client.commit(xid)).globalStatus, GlobalStatus.Committed)
    }
  }
  const each = (await statementsOf(() => Promise.all(Array.from({ length: 32 }, call)))) / total
  t.log(`${each} statements for a transaction, ${idle} a second when idle`)
  t.true(each <= 0.5)
})

longTest('on etcd, a peer that cannot link sends its clients away, and the other goes on', async (t) => {
  const etcd = await EtcdServers.start(1)
  t.teardown(() => etcd.stop())
  const peers = new Peers(t, etcd.url, '--peers')
  const first = await peers.start()
  const { isHeldAt } = await holdRow(t, first)
  const { cert, key } = createCertificate()
  const file = join(temporaryDirectory(t), 'pem')
  writeFileSync(file, `${cert}\n${key}`)
  const apart = await peers.start('--tls', 'required', '--tls-clients', 'optional', '--tls-cert', file)
  await eventually(() => /steps aside/.test(apart.process.stderr))
  const refusal = await (await connect(t, apart)).registerTM()
  t.regex(JSON.stringify(refusal), /cannot link/)
  await eventually(async () => (await peers.get('/health/detail', first)).ok)
  await isHeldAt(first)
  await isHeldAt(await peers.start())
})

longTest('a peer that has created a dropped table again stops when an older one reports the loss', async (t) => {
  const { url } = await database(t, 'MariaDB')
  const peers = new Peers(t, url)
  const older = await peers.start()
  await peers.leader()
  const { client } = await holdRow(t, older)
  await freeze(older.process.child.pid!)
  await runSql(url, 'DROP TABLE fastify_seata_log')
  const newer = await peers.start()
  const isHealthy = async (peer: { url: string }) => (await fetch(`${peer.url}/health`)).ok
  await eventually(() => isHealthy(newer), 'the new cluster')
  older.process.child.kill('SIGCONT')
  client.begin().catch(() => {})
  await eventually(async () => /lost data/.test(JSON.stringify(await peers.get('/api/v1/cluster', newer))), 'the halt')
  await eventually(async () => !(await isHealthy(newer)), 'its health')
  await peers.end('SIGKILL', ...peers.all)
  await runCommand(['accept-loss', '--kv', url, '--yes'])
  await peers.start()
  await peers.settled()
})
