// The SQL store on replicated databases: nothing is answered that a failover could take back, and a replica is never taken for the primary.

import { once } from 'node:events'
import { type AddressInfo, createServer, connect as dial, type Socket } from 'node:net'
import test, { type ExecutionContext } from 'ava'
import { openStorage } from '../../tc-core/storage/open.ts'
import { GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { conclude } from '../e2e/judged.ts'
import { Peers } from '../e2e/peers.ts'
import { runSql } from '../support/databases.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { connect } from '../support/processes.ts'
import { SqlServer } from '../support/sql-server.ts'
import { movingAddress } from './failing-over.ts'

const VALUE = Buffer.from('value')
const WAITING = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'"

async function withStandby(t: ExecutionContext) {
  const primary = await SqlServer.start(t, 'PostgreSQL')
  const url = await primary.createDatabase()
  const standby = await primary.replica(t)
  await primary.set('synchronous_standby_names', '*')
  await eventually(
    async () => (await primary.sql("SELECT 1 FROM pg_stat_replication WHERE sync_state = 'sync'")).length > 0
  )
  return { primary, standby, url, both: url.replace('@', `@127.0.0.1:${standby.port},`) }
}

async function open(t: ExecutionContext, url: string) {
  const storage = await openStorage(url)
  t.teardown(() => storage.close())
  return storage
}

for (const isPooled of [false, true])
  (isPooled ? longTest : test.serial)(
    `without its standby, PostgreSQL confirms no write${isPooled ? ' through PgBouncer' : ''}, even if the row is visible`,
    async (t) => {
      const { primary, standby, url } = await withStandby(t)
      await primary.set('client_min_messages', 'error')
      const lane = (
        await open(t, isPooled ? url.replace(`:${primary.port}`, `:${await primary.bouncer()}`) : url)
      ).lane('0')
      await standby.kill()
      // The second attempt meets the row of the first.
      for (const how of ['pg_cancel_backend', 'pg_terminate_backend'])
        for (let attempt = 0; attempt < 2; attempt++) {
          let outcome: unknown
          void lane
            .setIfAbsent(how, VALUE)
            .catch(() => 'unknown')
            .then((value) => (outcome = value))
          await eventually(
            async () => (await primary.sql(`SELECT ${how}(pid) ${WAITING}`)).length === 0 && outcome !== undefined
          )
          t.is(outcome, 'unknown')
          t.is((await runSql(url, `SELECT k FROM fastify_seata.fastify_seata_log WHERE k = '${how}'`)).length, 1)
        }
      await standby.start()
      await eventually(async () => (await lane.setIfAbsent('pg_cancel_backend', VALUE).catch(() => null)) === false)
    }
  )

longTest('retries leave no sessions behind while the standby is away', async (t) => {
  const { primary, standby, url } = await withStandby(t)
  const lane = (await open(t, url)).lane('0')
  await standby.kill()
  for (let attempt = 0; attempt < 5; attempt++) await t.throwsAsync(lane.setIfAbsent('a', VALUE))
  const busy = "SELECT 1 FROM pg_stat_activity WHERE application_name = 'fastify-seata' AND state = 'active'"
  await eventually(async () => (await primary.sql(busy)).length === 1)
})

test.serial('peers lose nothing when the standby is away, returns, and takes over', async (t) => {
  const { primary, standby, both } = await withStandby(t)
  const peers = new Peers(t, both, '--snapshot-records', '100')
  await peers.growTo(2)
  const run = peers.load()
  await run.load.more(200)
  await standby.kill()
  await eventually(async () => !(await peers.get('/health/detail')).ok, 'the outage')
  await standby.start()
  await run.load.more(200)
  await primary.kill()
  await standby.sql('SELECT pg_promote()')
  await run.load.more(200)
  await conclude(t, peers, run)
})

longTest(
  'a commit that only the old primary has seen is not answered, and can be repeated after the failover',
  async (t) => {
    const { primary, standby, both } = await withStandby(t)
    const peers = new Peers(t, both)
    await peers.growTo(2)
    const client = await connect(t, peers.all[0]!)
    await client.registerTM()
    const { xid } = await client.begin('open', 600_000)
    await standby.kill()
    let answer: unknown
    void client.commit(xid).then((result) => (answer = result))
    await eventually(() => primary.sql(`SELECT pg_cancel_backend(pid) ${WAITING}`).then(() => answer !== undefined))
    t.like(answer, { resultCode: 0 })
    await primary.kill()
    await standby.start()
    await standby.sql('SELECT pg_promote()')
    await peers.settled()
    t.like(await client.commit(xid), { resultCode: 1, globalStatus: GlobalStatus.Committed })
  }
)

for (const product of ['PostgreSQL', 'MariaDB'] as const)
  longTest(`${product}: a moment at a lagging replica only pauses the service, and costs no transaction`, async (t) => {
    const primary = await SqlServer.start(t, product)
    const url = await primary.createDatabase('seata')
    const replica = await primary.replica(t)
    const isPostgres = product === 'PostgreSQL'
    const address = await movingAddress(t, primary.port)
    const peers = new Peers(t, url.replace(`:${primary.port}`, `:${address.port}`))
    await peers.growTo(2)
    const says = (text: RegExp) =>
      eventually(async () => text.test(JSON.stringify(await peers.get('/api/v1/cluster'))), String(text))
    const run = peers.load()
    const rows = `SELECT k FROM ${isPostgres ? 'fastify_seata.' : ''}fastify_seata_log`
    await eventually(async () => (await runSql(replica.url('seata'), rows).catch(() => [])).length > 50)
    await (isPostgres ? replica.set('primary_conninfo', '') : replica.sql('STOP SLAVE'))
    await run.load.more(200)
    address.moveTo(replica.port)
    await says(/read-only/)
    address.moveTo(primary.port)
    await run.load.more(200)
    await conclude(t, peers, run)
  })

longTest(
  'MariaDB: a row that waits for the semi-synchronous replica is not confirmed, and the fallback is reported',
  async (t) => {
    const primary = await SqlServer.start(t, 'MariaDB')
    const storage = await open(t, await primary.createDatabase())
    const unsafe = async () => (await storage.members!()!)[0]![0]!.unsafe!.join('\n')
    await primary.set('rpl_semi_sync_master_enabled', 1)
    t.regex(await unsafe(), /AFTER_COMMIT.*alone after 10000 ms/s)
    await primary.set('rpl_semi_sync_master_timeout', 3_600_000)
    const lane = storage.lane('0')
    await t.throwsAsync(lane.setIfAbsent('a', VALUE))
    t.is((await primary.sql("SELECT k FROM test1.fastify_seata_log WHERE k = 'a'")).length, 1)
    await t.throwsAsync(lane.setIfAbsent('a', VALUE))
    await t.throwsAsync(lane.get('a'))
    await primary.set('rpl_semi_sync_master_wait_point', 'AFTER_SYNC')
    t.is(await unsafe(), '')
    await primary.set('rpl_semi_sync_master_timeout', 1)
    await lane.set('b', VALUE)
    t.regex(await unsafe(), /fallen back/)
  }
)

longTest('behind PgBouncer, peers pass the judge, and their table levels off', async (t) => {
  const server = await SqlServer.start(t, 'PostgreSQL')
  const url = await server.createDatabase()
  const peers = new Peers(t, url.replace(`:${server.port}`, `:${await server.bouncer()}`), '--snapshot-records', '100')
  await peers.growTo(2)
  const run = peers.load()
  while ((await peers.get('/health/detail')).replicas[0].index < 2_000) await run.load.more(200)
  await peers.end('SIGKILL', await peers.leader())
  await run.load.more(1_000)
  await conclude(t, peers, run)
  await eventually(async () => (await runSql(url, 'SELECT k FROM fastify_seata.fastify_seata_log')).length < 1_000)
})

/** Stands in for ProxySQL with its usual rule: a SELECT without FOR UPDATE goes to the replica. Without a password, one login serves both servers. */
async function splitReads(t: ExecutionContext, ...servers: [primary: SqlServer, replica: SqlServer]) {
  const proxy = createServer({ noDelay: true }, async (near) => {
    const [primary, replica] = servers.map(({ port }) => dial({ host: '127.0.0.1', port, noDelay: true })) as [
      Socket,
      Socket
    ]
    const all = [near, primary, replica]
    for (const socket of all) socket.on('error', () => {}).on('close', () => all.map((one) => one.destroy()))
    const next = (socket: Socket) => new Promise<Buffer>((resolve) => socket.once('data', resolve))
    const answer = async () => near.write((await Promise.all([next(primary), next(replica)]))[0])
    await answer()
    const login = await next(near)
    for (const server of [primary, replica]) server.write(login)
    await answer()
    for (const server of [primary, replica]) server.pipe(near)
    near.on('data', (bytes: Buffer) =>
      (/^SELECT (?!.*FOR UPDATE)/.test(bytes.toString('latin1', 5)) ? replica : primary).write(bytes)
    )
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => proxy.close())
  return (proxy.address() as AddressInfo).port
}

longTest('peers pass the judge behind a proxy that sends reads to a delayed replica', async (t) => {
  const primary = await SqlServer.start(t, 'MariaDB')
  const url = await primary.createDatabase('seata')
  const replica = await primary.replica(t)
  await eventually(async () => (await replica.sql("SHOW DATABASES LIKE 'seata'")).length > 0)
  await replica.sql('STOP SLAVE; CHANGE MASTER TO MASTER_DELAY = 1; START SLAVE')
  const peers = new Peers(t, url.replace(`:${primary.port}`, `:${await splitReads(t, primary, replica)}`))
  await peers.growTo(2)
  const run = peers.load()
  await run.load.more(200)
  await peers.end('SIGKILL', await peers.leader())
  await run.load.more(200)
  await conclude(t, peers, run)
})
