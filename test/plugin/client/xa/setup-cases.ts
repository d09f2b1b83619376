// What XA needs from a database, and the example of docs/guides/node/xa.md.
import test from 'ava'
import Fastify from 'fastify'
import client, { migrate, migrationSql } from '../../../../plugin/client/index.ts'
import { checkVersion } from '../../../../plugin/client/xa/mysql.ts'
import { blocksOf } from '../../../docs/markdown.ts'
import { runCommand } from '../../../support/command.ts'
import { startClient } from '../../../support/node-client.ts'
import { SqlServer } from '../../../support/sql-server.ts'
import { atTest } from '../at/harness.ts'
import { add, xaTest } from './harness.ts'

const PAGE = 'docs/guides/node/xa.md'
const code = 'SEATA_XA_UNAVAILABLE'

xaTest(
  'the example of the manual',
  async (t, { url, port, pool, stock, sql }) => {
    t.regex(String(await runCommand(['migrate', url, '--mode', 'xa'])), /ready for XA/)
    await sql('DROP SCHEMA seata CASCADE')
    const [plain, app] = [pool(), Fastify({ pluginTimeout: 0 })]
    t.notRegex(String(await migrationSql(plain, { mode: 'xa' })), /trigger/i)
    t.teardown(() => app.close())
    await app.register(client, { applicationId: 'shop', servers: [`127.0.0.1:${port}`] })
    const example = blocksOf(PAGE, 'js')
      .join('\n')
      .replace(/^import .*/, '')
    await new Function('app', 'pool', 'migrate', `return (async () => {${example}})()`)(app, plain, migrate)
    for (const order of ['1?card=expired', '2']) await app.inject({ method: 'POST', url: `/orders/${order}` })
    t.deepEqual(await stock(), [10, 9])
    await app.inject({ method: 'POST', url: '/reservations', body: { items: [2, 1, 2] } })
    t.deepEqual(await stock(), [9, 7])
    t.regex((await app.inject('/metrics/xa')).body, /TYPE seata_client_xa_prepared_branches gauge/)
  },
  'postgres'
)

xaTest('a database that does not flush its commits gets a warning', async (t, { url }) => {
  t.regex(String(await runCommand(['migrate', url, '--mode', 'xa'])), /a crash can lose prepared branches/)
})

atTest(
  'the start names a missing setting, table or privilege',
  async (t, { pool, port, url, sql }) => {
    async function start(address: string) {
      const plain = pool(1, address)
      const { api, xaPools } = await startClient(t, port)
      api.xa(plain)
      await xaPools.ready()
    }
    const unchanged = await SqlServer.start(t, 'PostgreSQL')
    await t.throwsAsync(start(unchanged.url()), { code, message: /SET max_prepared_transactions = \d+/ })
    await t.throwsAsync(start(url), { code, message: /migrate URL --mode xa/ })
    await migrate(pool(), { mode: 'xa' })
    await sql('CREATE ROLE reader LOGIN; GRANT SELECT ON tcc_fence_log TO reader')
    await t.throwsAsync(start(url.replace('postgres@', 'reader@')), { code, message: /grant the user/ })
  },
  'postgres'
)

atTest(
  'XA is refused',
  async (t, { pool }) => {
    await t.throwsAsync(migrate(pool(), { mode: 'xa' }), { code, message: /MariaDB.*seata\.at/ })
  },
  'MariaDB'
)

test('versions of MySQL that are not crash-safe are refused', (t) => {
  for (const version of ['5.7.44-log', '8.0.4', '8.0.29']) t.throws(() => checkVersion(version), { code })
  for (const version of ['8.0.30', '8.0.30-google', '8.4.0', '10.1.0']) t.notThrows(() => checkVersion(version))
})

xaTest(
  'a user without XA_RECOVER_ADMIN can commit, and is told what is missing',
  async (t, { sql, url, pool, port, entries }) => {
    await sql(`CREATE USER modest; GRANT ALL ON ${url.split('/').at(-1)}.* TO modest`)
    const plain = pool(1, url.replace('root@', 'modest@'))
    const { api, lines } = await startClient(t, port)
    const wrapped = api.xa(plain)
    await api.transaction({}, () => wrapped.query(add(1)))
    t.deepEqual(await entries(), [1])
    t.regex(JSON.stringify(lines), /GRANT XA_RECOVER_ADMIN/)
  },
  'MySQL'
)

xaTest('what cannot be prepared points to afterCommit', async (t, { service, dialect, entries, sql }) => {
  if (dialect === 'mysql') await sql('CREATE TABLE old (id INT) ENGINE = MyISAM')
  const { pool, commit } = await service()
  const statements =
    dialect === 'mysql'
      ? ['TRUNCATE stock', 'INSERT INTO old VALUES (1)']
      : ["SELECT pg_notify('a', 'b')", 'CREATE TEMP TABLE a ()']
  for (const sql of statements)
    await t.throwsAsync(
      commit(() => pool.query(add(1)).then(() => pool.query(sql))),
      { message: /afterCommit/ }
    )
  t.deepEqual(await entries(), [])
})

xaTest(
  'a branch can be finished although the request has changed its role',
  async (t, { service, sql, entries }) => {
    await sql('CREATE ROLE tenant; GRANT ALL ON entry TO tenant')
    const { local, api, begin, transactions } = await service()
    const xid = await begin()
    await api.join(xid, () => local((one) => one.query(`SET LOCAL ROLE tenant; ${add(1)}`)))
    t.deepEqual(await sql('SELECT owner FROM pg_prepared_xacts'), [{ owner: 'postgres' }])
    await transactions.requests.commit(xid)
    t.deepEqual(await entries(), [1])
  },
  'postgres'
)

xaTest(
  'the start warns of the default isolation level, and names a remedy that works',
  async (t, { service, pool, port }) => {
    const [, remedy] = /run (SET SESSION .*? READ COMMITTED)/.exec(JSON.stringify((await service()).lines))!
    const plain = pool().on('connection', (one: any) => one.query(remedy))
    const { api, xaPools, lines } = await startClient(t, port)
    api.xa(plain)
    await xaPools.ready()
    t.notRegex(JSON.stringify(lines), /isolation/)
  },
  'MySQL'
)
