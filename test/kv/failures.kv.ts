// Provokes each kind of failure on each real engine that can have it, and checks the title and the advice.
// tls.kv.ts has the certificates of etcd and Redis, and full-disk.process.ts the disks of the embedded engines.

import { execFileSync } from 'node:child_process'
import { randomBytes, randomUUID } from 'node:crypto'
import { connect } from 'node:net'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import test, { type ExecutionContext } from 'ava'
import mysql2 from 'mysql2/promise'
import pg from 'pg'
import type { Problem } from '../../plugin/problems/list.ts'
import type { StoreFailure } from '../../tc-core/base/store-failure.ts'
import { failureOf } from '../../tc-core/storage/common/port.ts'
import { openStorage } from '../../tc-core/storage/open.ts'
import { createCertificate } from '../plugin/security/tls/certificates.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually, PATIENCE_MS } from '../support/eventually.ts'
import { longUnless } from '../support/long-test.ts'
import { ServerProcess } from '../support/processes.ts'
import { runSql, SqlServer } from '../support/sql-server.ts'
import { TOLD, toldOf } from '../tc-core/storage/told.ts'
import { EtcdServers } from './etcd.ts'
import { RedisServer } from './redis-server.ts'

type Kind = keyof typeof TOLD
const authority = createCertificate({ name: 'authority', names: [] })

/** The first calls may still succeed, or only find their connection closed. */
async function failsAs(t: ExecutionContext, url: string, kind: Kind, call: () => Promise<unknown>): Promise<void> {
  let failure: StoreFailure | undefined
  const fails = async () => (failure = await call().then(() => undefined, failureOf))?.kind === kind
  await eventually(fails).catch(() => t.fail(`expected ${kind}, but got ${JSON.stringify(failure)}`))
  t.regex(toldOf(url, failure!), TOLD[kind])
}

const opensAs = (t: ExecutionContext, url: string, kind: Kind) =>
  failsAs(t, url, kind, async () => (await openStorage(url)).close())

/** Resolves with a function that expects writes to fail. */
async function opened(t: ExecutionContext, url: string): Promise<(kind: Kind, bytes?: number) => Promise<void>> {
  const storage = await openStorage(url)
  t.teardown(() => storage.close())
  const lane = storage.lane('0')
  return (kind, bytes = 10) => failsAs(t, url, kind, () => lane.setIfAbsent(`{t}${randomUUID()}`, randomBytes(bytes)))
}

test('etcd: full, login, unreachable', async (t) => {
  const etcd = await EtcdServers.start(1, ['--quota-backend-bytes=2000000'])
  t.teardown(() => etcd.stop())
  const writesAs = await opened(t, etcd.url)
  const auth = (path: string, body: object) => etcd.ask(0, `/v3/auth/${path}`, body, PATIENCE_MS)
  await writesAs('full', 400_000)
  await auth('user/add', { name: 'root', password: 'right' })
  await auth('user/grant', { user: 'root', role: 'root' })
  await auth('enable', {})
  await opensAs(t, `etcd://root:wrong@${etcd.hosts}`, 'login')
  const anonymous = await openStorage(etcd.url)
  await failsAs(t, etcd.url, 'login', () => anonymous.lane('0').get('k'))
  await anonymous.close()
  await etcd.kill(0)
  await writesAs('unreachable')
  await opensAs(t, etcd.url, 'unreachable')
})

test('Redis: full, read-only, locked, login, unreachable', async (t) => {
  const redis = await RedisServer.start(['--lua-time-limit', '10'])
  t.teardown(() => redis.end())
  const url = `redis://127.0.0.1:${redis.port}`
  const send = (...lines: string[]) => execFileSync('redis-cli', ['-p', `${redis.port}`], { input: lines.join('\n') })
  const writesAs = await opened(t, url)
  send('CONFIG SET maxmemory 1')
  await writesAs('full')
  send('CONFIG SET maxmemory 0', `REPLICAOF 127.0.0.1 ${redis.port}`)
  await writesAs('read-only')
  send('REPLICAOF NO ONE')
  connect(redis.port, '127.0.0.1')
    .on('error', () => {})
    .resume()
    .write('EVAL "while true do end" 0\r\n')
  await writesAs('locked')
  await opensAs(t, url, 'locked')
  send('SCRIPT KILL')
  await eventually(() => send('PING').includes('PONG'))
  send('CONFIG SET requirepass new', 'CLIENT KILL TYPE normal')
  await writesAs('login')
  await opensAs(t, url, 'login')
  await redis.kill()
  await writesAs('unreachable')
  await opensAs(t, url, 'unreachable')
})

/** The server refuses our certificate, and we refuse the server's. */
async function refusesCertificates(t: ExecutionContext, server: SqlServer, url: string): Promise<void> {
  const [own, stranger] = [createCertificate({ by: authority }), createCertificate({ name: 'stranger' })]
  const ca = server.file('ca.pem', authority.cert)
  const files = { ca, cert: server.file('own.pem', own.cert), key: server.file('own.key', own.key) }
  const flags = Object.entries(files).map(
    ([name, path]) => `--ssl-${name}${server.dialect === 'mysql' ? '' : '-file'}=${path}`
  )
  await server.start(...flags, ...(server.dialect === 'mysql' ? [] : ['--ssl=on']))
  const other = server.file('stranger.pem', stranger.cert + stranger.key)
  await opensAs(t, `${url}?ca=${ca}&cert=${other}&key=${other}`, 'certificate')
  await opensAs(t, `${url}?ca=${other}`, 'certificate')
}

test('PostgreSQL: all kinds', async (t) => {
  const server = await SqlServer.start(t, 'PostgreSQL')
  const admin = await server.createDatabase('seata')
  await server.sql('CREATE USER app SUPERUSER')
  const [url, table] = [server.url('seata', 'app'), 'fastify_seata.fastify_seata_log']
  const writesAs = await opened(t, url)
  const isAlways = (kind: Kind) => writesAs(kind).then(() => opensAs(t, url, kind))
  const migration = new pg.Client(admin)
  await migration.connect()
  await migration.query(`BEGIN; LOCK TABLE ${table}`)
  await isAlways('locked')
  await migration.end()
  // The server gets a real ENOSPC, without a disk of its own.
  await runSql(
    admin,
    `CREATE FUNCTION fill() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN COPY (SELECT 1) TO '/dev/full'; END $$;
    CREATE TRIGGER fill BEFORE INSERT ON ${table} EXECUTE FUNCTION fill()`
  )
  await isAlways('full')
  await server.sql('ALTER USER app SET default_transaction_read_only = on')
  await isAlways('read-only')
  await server.sql('ALTER USER app NOLOGIN')
  await isAlways('login')
  await server.kill()
  await isAlways('unreachable')
  await refusesCertificates(t, server, url)
})

for (const product of ['MariaDB', ...(process.env.MYSQLD ? ['MySQL' as const] : [])] as const)
  test(`${product}: all kinds`, async (t) => {
    const settings = ['--innodb-file-per-table=0', '--innodb-data-file-path=ibdata1:16M', '--innodb-log-file-size=16M']
    const server = await SqlServer.launch(product, { settings })
    t.teardown(server.stop)
    const admin = await server.createDatabase('seata')
    await server.sql('CREATE USER app; GRANT ALL ON seata.* TO app')
    const url = server.url('seata', 'app')
    const writesAs = await opened(t, url)
    const isAlways = (kind: Kind) => writesAs(kind).then(() => opensAs(t, url, kind))
    const dump = await mysql2.createConnection(admin)
    await dump.query('LOCK TABLES fastify_seata_log READ')
    await isAlways('locked')
    await dump.end()
    await server.set('read_only', 1)
    await isAlways('read-only')
    await server.set('read_only', 0)
    await writesAs('full', 500_000)
    await server.sql('ALTER USER app PASSWORD EXPIRE')
    await isAlways('login')
    await server.kill()
    await isAlways('unreachable')
    await refusesCertificates(t, server, url)
  })

test('SQLite: locked', async (t) => {
  const folder = temporaryDirectory(t)
  const writesAs = await opened(t, `sqlite:${folder}`)
  const other = new DatabaseSync(join(folder, 'seata.db'))
  t.teardown(() => other.close())
  other.exec('BEGIN IMMEDIATE')
  await writesAs('locked')
})

for (const flags of [[], ['--peers']])
  longUnless(flags.length > 0)(`start ${flags}: the first problem says why the store cannot be opened`, async (t) => {
    const redis = await RedisServer.start(['--maxmemory', '1'])
    t.teardown(() => redis.end())
    const server = new ServerProcess(t, [
      'start',
      '--port',
      '0',
      '--http-port',
      '0',
      '--kv',
      `redis://127.0.0.1:${redis.port}`,
      ...flags
    ])
    await eventually(() => server.stderr.includes('"The store is full"'), 'the alert')
    // The node of a peer listens first.
    const at = server.stderr.match(/(?<=HTTP listens on )[^"]+/g)!.at(-1)
    const { items } = (await (await fetch(`${at}/api/v1/problems`)).json()) as { items: Problem[] }
    t.regex(`${items[0]!.title}: ${items[0]!.advice}`, TOLD.full)
  })
