// Servers with Seata's settings never become a second coordinator. A session that polls as Seata's server does stands in
// for that server here; test/java/swap.java.ts has the real one.
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { withPool } from '../../plugin/commands/common/app-database.ts'
import { withTables } from '../../plugin/shared-state/seata-tables.ts'
import { openStorage } from '../../tc-core/storage/open.ts'
import { GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { FakeNacos } from '../gateway/discovery/registry/fake-nacos.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually, realSleep } from '../support/eventually.ts'
import { longTest, longUnless } from '../support/long-test.ts'
import { connect, ServerProcess } from '../support/processes.ts'
import { type Product, runSql, SqlServer } from '../support/sql-server.ts'

const START = ['start', '--port', '0', '--http-port', '0']

async function site(t: ExecutionContext, product: Product) {
  const [server, nacos] = await Promise.all([SqlServer.start(t, product), FakeNacos.start(t)])
  const url = await server.createDatabase('seata')
  const isPostgres = product === 'PostgreSQL'
  // This user owns only a schema that is not in its search path.
  if (isPostgres) await runSql(url, 'CREATE USER tc; CREATE SCHEMA own AUTHORIZATION tc')
  const login = isPostgres ? `${server.url('seata', 'tc')}?options=-csearch_path%3Down` : url
  const jdbc = isPostgres ? `${server.url('seata', 'tc').replace(':', 'ql:')}?currentSchema=own` : url
  const sql = (text: string) => runSql(login, text)
  await sql('CREATE TABLE global_table (status INT, begin_time BIGINT, timeout INT)')
  await sql('CREATE TABLE branches (xid VARCHAR(128))')
  const file = join(temporaryDirectory(t), 'application.properties')
  const settings = ['store.mode=db', `store.db.url=jdbc:${jdbc}`, 'store.db.branchTable=branches']
  writeFileSync(file, settings.join('\n'))
  const start = (cwd = temporaryDirectory(t), ...more: string[]) =>
    new ServerProcess(t, [...START, '--config', file, '--registry', `nacos://${nacos.hosts}`, ...more], {}, cwd)
  const refuses = (message: RegExp, cwd?: string) => t.throwsAsync(start(cwd).ready(), { message })
  return { server, jdbc, login, nacos, sql, start, refuses }
}

for (const product of ['MariaDB', 'PostgreSQL', ...(process.env.MYSQLD ? ['MySQL'] : [])] as Product[])
  longUnless(product === 'MariaDB')(
    `${product}: Seata's servers stop a start, and their leftovers only the first one`,
    async (t) => {
      const { jdbc, login, sql, start, refuses } = await site(t, product)
      await (await openStorage(jdbc)).close()
      const leave = () => sql("INSERT INTO branches VALUES ('java:8091:7')")
      await leave()
      await refuses(/unfinished transactions in branches, such as java:8091:7.*--upstream/)
      await sql('DELETE FROM branches')

      const pair = [start(), start()]
      await Promise.all(pair.map((one) => one.ready()))
      await Promise.all(pair.map((one) => one.kill('SIGKILL')))
      await withPool(login, async (pool) => {
        let isOver = false
        const refused = refuses(/a server of Seata still uses this database/).finally(() => (isOver = true))
        for (; !isOver; await realSleep(50)) await pool.query('select status from global_table where status in (1)')
        await refused
      })

      await leave()
      const later = start()
      await later.ready()
      await eventually(() => later.stderr.includes('java:8091:7. This server does not finish them'))
    }
  )

for (const [declare, product, more] of [
  [test.serial, 'MariaDB', []],
  [longTest, 'PostgreSQL', ['--workers', '2', '--peers', 'false']]
] as const)
  declare(`${product}: no transaction begins while a later server of Seata has some`, async (t) => {
    const { sql, start } = await site(t, product)
    await sql('INSERT INTO global_table VALUES (1, 1, 60000)')
    const { port, httpPort } = await start(undefined, ...more).ready()
    const client = await connect(t, { port })
    await client.registerTM()
    const { xid } = await client.begin('order', 600_000)
    await eventually(async () => {
      await sql(`INSERT INTO global_table VALUES (1, ${Date.now()}, 600000)`)
      return /a server of Seata/.test((await client.begin()).msg)
    })
    await eventually(async () => /of Seata/.test(await (await fetch(`http://127.0.0.1:${httpPort}/health`)).text()))
    t.like(await client.commit(xid), { globalStatus: GlobalStatus.Committed })
    // It was killed, and its transactions have timed out.
    await sql('UPDATE global_table SET timeout = 0')
    await eventually(async () => Boolean((await client.begin()).xid))
  })

longTest('an idle server of Seata is found without the privilege to lock tables', async (t) => {
  const { server, sql } = await site(t, 'MariaDB')
  await sql(`CREATE TABLE locks (lock_key INT PRIMARY KEY, expire INT); INSERT INTO locks VALUES (1, 0);
    CREATE USER tc@'127.0.0.1'; GRANT SELECT, INSERT, UPDATE, DELETE ON seata.* TO tc@'127.0.0.1'`)
  const kv = server.url('seata', 'tc')
  const database = { kv, globalTable: 'global_table', branchTable: 'branches', distributedLockTable: 'locks' }
  await withPool(kv, async (pool) => {
    const poll = () => pool.query('select expire from locks where lock_key = 1 for update')
    await poll()
    let isOver = false
    const polling = (async () => {
      for (; !isOver; await realSleep(50)) await poll()
    })()
    await withTables(database, async (tables) => {
      t.regex(String(await tables.activity(false)), /still uses this database/)
      await t.throwsAsync(sql('SELECT 1 FROM locks FOR UPDATE NOWAIT'), undefined, 'it was not seen by chance')
    }).finally(() => (isOver = true))
    await polling
  })
})

async function listInNacos(t: ExecutionContext, nacos: FakeNacos) {
  const java = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
  await once(java, 'listening')
  const { port } = java.address() as AddressInfo
  const entry = `serviceName=SEATA_GROUP@@seata-server&groupName=SEATA_GROUP&clusterName=default&ip=127.0.0.1&port=${port}`
  await fetch(`http://${nacos.hosts}/nacos/v1/ns/instance?${entry}&ephemeral=true`, { method: 'POST' })
  t.teardown(() => void java.close())
  return java
}

test.serial(
  'the first start waits for an entry in Nacos to lapse, because one of ours may have its port',
  async (t) => {
    const { nacos, start } = await site(t, 'MariaDB')
    await listInNacos(t, nacos)
    const ours = start()
    await Promise.race([ours.ready(), eventually(() => ours.stderr.includes('waits for Nacos'))])
    t.regex(ours.stderr, /runs at 127.0.0.1/)
    for (const known of nacos.instances) known.clear()
    await ours.ready()
  }
)

longTest('an entry that stays in Nacos stops the first start while its port is open', async (t) => {
  const { nacos, start, refuses } = await site(t, 'MariaDB')
  const java = await listInNacos(t, nacos)
  await refuses(/runs at 127.0.0.1:\d+. This server would grant/)
  java.close()
  await start().ready()
})

longTest('a folder counts only if it has held a transaction, and only while its server is alone', async (t) => {
  const { jdbc, nacos, start, refuses } = await site(t, 'MariaDB')
  nacos.mayRead = false
  const cwd = temporaryDirectory(t)
  const tutorial = async (begins: boolean) => {
    const server = new ServerProcess(t, START, {}, cwd)
    const client = await connect(t, await server.ready())
    await client.registerTM()
    if (begins) await client.commit((await client.begin()).xid)
    await server.kill('SIGINT')
  }
  await tutorial(false)
  const peer = start(cwd)
  t.is((await peer.line(/store (\w+):/))[1], 'mysql')
  await tutorial(true)
  await refuses(/peers use the database .* its own store/, cwd)
  await peer.kill('SIGKILL')

  const lone = start(cwd)
  t.is((await lone.line(/store (\w+):/))[1], 'sqlite')
  await refuses(/keeps its row locks in a folder/)
  start(undefined, '--kv', jdbc)
  t.like(await lone.exited, { code: 1 })
  t.regex(lone.stderr, /peers use the database/)
})

test.serial('a node of raft mode gets no folder of its own', async (t) => {
  const env = { STORE_MODE: 'raft', 'server.raft.serverAddr': 'a:9091,b:9091' }
  const node = new ServerProcess(t, ['node', '--link', '0.0.0.0:0', '--http-port', '0'], env, temporaryDirectory(t))
  await t.throwsAsync(node.line(/links on/), { message: /list 2 servers.*--kv etcd:DIR/ })
})
