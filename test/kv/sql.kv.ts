// The SQL store on real servers: conformance, its table, privileges, TLS, and settings that can lose commits.

import test, { type ExecutionContext } from 'ava'
import pg from 'pg'
import { kvCheck } from '../../plugin/commands/kv-check.ts'
import { type Storage, StoreUnavailable } from '../../tc-core/storage/common/port.ts'
import { KvCheck, openerOf } from '../../tc-core/storage/kv-check.ts'
import { openStorage } from '../../tc-core/storage/open.ts'
import { postgresSql } from '../../tc-core/storage/sql/postgres.ts'
import { withConnection } from '../../tc-core/storage/sql/sql.ts'
import { createCertificate } from '../plugin/security/tls/certificates.ts'
import { runCommand } from '../support/command.ts'
import { runSql } from '../support/databases.ts'
import { eventually } from '../support/eventually.ts'
import { freePort } from '../support/ports.ts'
import { skipUnless } from '../support/skip.ts'
import { SqlServer } from '../support/sql-server.ts'
import { certificateDays } from '../tc-core/storage/told.ts'

const VALUE = Buffer.from('value')
const teardowns: (() => unknown)[] = []
test.after.always(() => Promise.all(teardowns.map((end) => end())) as Promise<any>)

async function open(t: ExecutionContext, url: string): Promise<Storage> {
  const storage = await openStorage(url)
  t.teardown(() => storage.close())
  return storage
}

/** A start ends with this message, and does not wait. */
async function isRefused(t: ExecutionContext, url: string, message: RegExp): Promise<void> {
  const error = await t.throwsAsync(open(t, url), { code: 'SEATA_STORE_OPEN_FAILED', message })
  t.false(error.cause instanceof StoreUnavailable, error.message)
}

async function conforms(t: ExecutionContext, url: string): Promise<void> {
  for await (const { name, error } of new KvCheck(openerOf(url)).conformance()) t.is(error, null, name)
}

for (const product of ['PostgreSQL', 'MariaDB', 'MySQL'] as const) {
  let started: Promise<SqlServer> | undefined
  const it = (title: string, run: (t: ExecutionContext, server: SqlServer) => Promise<void>) =>
    skipUnless(product !== 'MySQL' || process.env.MYSQLD, 'needs MYSQLD')(`${product}: ${title}`, async (t) =>
      run(t, await (started ??= SqlServer.start({ teardown: (end) => void teardowns.push(end) }, product)))
    )
  const isPostgres = product === 'PostgreSQL'

  it('the store conforms', async (t, server) => {
    // Writers of one key wait a second for the winner's commit, and a busy disk can take longer to flush it.
    for (const name of isPostgres ? [] : ['innodb_flush_log_at_trx_commit', 'sync_binlog']) {
      await server.set(name, 0)
      t.teardown(() => server.set(name, 1))
    }
    await conforms(t, await server.createDatabase())
  })

  it('processes that start together create one table, whose keys differ by case', async (t, server) => {
    const url = await server.createDatabase()
    const stores = await Promise.all(Array.from({ length: 6 }, () => open(t, url)))
    const written = await Promise.all(
      stores.map((store, i) => store.lane('0').setIfAbsent(i < 3 ? 'Prod' : 'prod', VALUE))
    )
    t.is(written.filter(Boolean).length, 2)
  })

  if (isPostgres)
    it('a session that waits for a row does not count as a lock of the table', async (t, server) => {
      const url = await server.createDatabase()
      await (await open(t, url)).lane('0').set('row', VALUE)
      const [holder, waiter] = [new pg.Client(url), new pg.Client(url)]
      for (const client of [holder, waiter]) await client.connect()
      const update = `UPDATE fastify_seata.fastify_seata_log SET v = v WHERE k = 'row'`
      await holder.query(`BEGIN; ${update}`)
      const waiting = waiter.query(update)
      t.teardown(() => Promise.all([holder.end(), waiting.then(() => waiter.end())]))
      await eventually(async () => (await holder.query(`SELECT FROM pg_locks WHERE locktype = 'tuple'`)).rowCount === 1)
      await t.notThrowsAsync(open(t, url))
    })

  if (!isPostgres)
    it('an append needs no temporary table', async (t) => {
      // The count is that of a whole server, which the other tests must not share.
      const url = await (await SqlServer.start(t, product)).createDatabase()
      const lane = (await open(t, url)).lane('0')
      const count = async () => Number((await runSql(url, "SHOW GLOBAL STATUS LIKE 'Created_tmp_tables'"))[0].Value)
      await lane.setIfAbsent('0', VALUE)
      const [first, second] = [await count(), await count()]
      for (let n = 1; n <= 20; n++)
        t.true(
          await lane.setIfAbsent(`${n}`, Buffer.alloc(3_000, VALUE), { key: `${n - 1}`, prefix: Buffer.from('v') })
        )
      t.is((await count()) - second, second - first)
    })

  it('each write of a group has its own outcome', async (t, server) => {
    const store = await open(t, await server.createDatabase())
    await store.lane('0').set('taken', VALUE)
    const write = (key: string, after: string) =>
      store
        .lane(key)
        .setIfAbsent(key, VALUE, { key: after, prefix: Buffer.alloc(0) })
        .catch(({ name }) => name)
    t.deepEqual(await Promise.all([write('a', 'taken'), write('taken', 'taken'), write('z', 'lost')]), [
      true,
      false,
      'ValueMissing'
    ])
  })

  it('a missing privilege is named, and the printed SQL is enough', async (t, server) => {
    const admin = await server.createDatabase('limited')
    await server.sql(
      isPostgres ? 'CREATE USER app' : "CREATE USER app IDENTIFIED BY 'p@s/s?#'; GRANT SELECT ON limited.* TO app"
    )
    const url = server.url('limited', 'app:p@s/s?#')
    await isRefused(t, url, /denied.*store-sql/)
    await runSql(admin, (await runCommand(['store-sql', server.dialect, 'app'])).join('\n'))
    await conforms(t, url)
    await runSql(admin, `REVOKE DELETE ON ${isPostgres ? 'fastify_seata.' : ''}fastify_seata_log FROM app`)
    await isRefused(t, url, /denied.*store-sql/)
    await isRefused(t, server.url('absent'), /absent/)
    // MySQL answers each unknown name in one of three ways.
    for (let i = 0; i < 20; i++) await isRefused(t, server.url('limited', `stranger${i}:wrong`), /stranger/)
  })

  it('a table that would lose data is refused', async (t, server) => {
    const url = await server.createDatabase()
    await open(t, url)
    await runSql(
      url,
      isPostgres
        ? 'ALTER TABLE fastify_seata.fastify_seata_log SET UNLOGGED'
        : 'ALTER TABLE fastify_seata_log MODIFY v BLOB'
    )
    await isRefused(t, url, isPostgres ? /SET LOGGED/ : /differs/)
  })

  it('settings that can lose commits are reported while they last', async (t, server) => {
    const url = await server.createDatabase()
    const store = await open(t, url)
    const unsafe = async () => (await store.members!()!)[0]![0]!.unsafe!.join()
    t.is(await unsafe(), '')
    for (const name of isPostgres ? ['fsync'] : ['innodb_flush_log_at_trx_commit', 'sync_binlog']) {
      await server.set(name, 0)
      await eventually(async () => (await unsafe()).startsWith(name), name)
      const lines: string[] = []
      t.false(await kvCheck(url, (line) => lines.push(line), undefined, 1))
      t.regex(lines.join('\n'), new RegExp(`^UNSAFE .*${name}.*^NOT SAFE`, 'ms'))
      await server.set(name, 1)
      await eventually(async () => (await unsafe()) === '')
    }
  })

  it('a Unix socket works, and a server that is down is passed over', async (t, server) => {
    const url = await server.createDatabase()
    await (
      await open(
        t,
        `${url}?${isPostgres ? `host=${server.folder}&port=${server.port}` : `socket=${server.folder}/socket`}`
      )
    )
      .lane('0')
      .set('a', VALUE)
    t.deepEqual(await (await open(t, url.replace('@', `@127.0.0.1:${await freePort()},`))).lane('0').get('a'), VALUE)
  })

  if (isPostgres) {
    it('the store conforms behind PgBouncer', async (t, server) =>
      conforms(t, (await server.createDatabase()).replace(`:${server.port}`, `:${await server.bouncer()}`)))

    it('appends keep their plan, which never scans the table, and leave no state behind PgBouncer', async (t, server) => {
      const afterAppends = (url: string, ...statements: string[]) =>
        withConnection('postgres', url, async (connection) => {
          await connection.prepare()
          await connection.set('0', VALUE)
          await connection.query('ANALYZE fastify_seata.fastify_seata_log')
          for (const key of '12345678')
            t.deepEqual(await connection.insert([{ key, value: VALUE, after: { key: '0', prefix: VALUE } }]), [key])
          const results = []
          for (const sql of statements) results.push(await connection.query(sql))
          return results
        })
      const PREPARED = 'SELECT generic_plans > 0 AS kept FROM pg_prepared_statements'
      const [prepared, plan] = await afterAppends(
        await server.createDatabase(),
        PREPARED,
        "EXPLAIN EXECUTE append1('a', '', '0', '')"
      )
      t.deepEqual(prepared, [{ kept: 't' }])
      t.regex(JSON.stringify(plan), /Index Scan/)
      const pooled = (await server.createDatabase()).replace(`:${server.port}`, `:${await server.bouncer()}`)
      t.deepEqual(await afterAppends(pooled, PREPARED, 'SHOW enable_seqscan'), [[], [{ enable_seqscan: 'on' }]])
    })

    it('appends need only the printed privileges, and follow a table that is restored', async (t, server) => {
      const admin = await server.createDatabase('hardened')
      await runSql(admin, `CREATE USER least; REVOKE ALL ON pg_settings FROM PUBLIC; ${postgresSql('least')}`)
      await withConnection('postgres', server.url('hardened', 'least'), async (connection) => {
        await connection.prepare()
        for (const _ of ['before', 'after']) {
          for (const key of '12345678') t.deepEqual(await connection.insert([{ key, value: VALUE }]), [key])
          await runSql(admin, `DROP SCHEMA fastify_seata CASCADE; ${postgresSql('least')}`)
        }
      })
    })

    it('users who may and may not create schemas use the same table, which vacuum never locks', async (t, server) => {
      const admin = await server.createDatabase('shared')
      await runSql(admin, 'CREATE USER plain; GRANT CREATE ON SCHEMA public TO plain')
      await (await open(t, server.url('shared', 'plain'))).lane('0').set('a', VALUE)
      t.deepEqual(await (await open(t, admin)).lane('0').get('a'), VALUE)
      t.regex(
        String(
          (await runSql(admin, "SELECT reloptions FROM pg_class WHERE relname = 'fastify_seata_log'"))[0].reloptions
        ),
        /vacuum_truncate=off/
      )
      await runSql(admin, (await runCommand(['store-sql', 'postgres', 'plain'])).join('\n'))
      await isRefused(t, admin, /both have a table/)
    })
  } else {
    it('packets of 4 MiB are needed, and enough', async (t, server) => {
      const url = await server.createDatabase()
      await server.set('max_allowed_packet', 2 ** 21)
      await isRefused(t, url, /max_allowed_packet/)
      await server.set('max_allowed_packet', 2 ** 22)
      await conforms(t, url)
    })

    it('a changed variable shows in the very next round', async (t, server) => {
      const store = await open(t, await server.createDatabase())
      const lazy = async () => (await store.members!()!)[0]![0]!.lazy
      t.deepEqual(await lazy(), [])
      await server.set('sync_binlog', 0)
      t.teardown(() => server.set('sync_binlog', 1))
      t.deepEqual(await lazy(), ['sync_binlog is 0: set it to 1'])
    })

    if (product === 'MySQL')
      it('a status that changes while no variable does shows too', async (t, server) => {
        const store = await open(t, await server.createDatabase())
        const lazy = async () => (await store.members!()!)[0]![0]!.lazy!.join()
        t.is(await lazy(), '')
        await server.sql('ALTER INSTANCE DISABLE INNODB REDO_LOG')
        t.teardown(() => server.sql('ALTER INSTANCE ENABLE INNODB REDO_LOG'))
        await eventually(async () => /redo log is disabled/.test(await lazy()), 'the new status')
      })

    it('a delete does not write the value to the binary log again', async (t, server) => {
      const lane = (await open(t, await server.createDatabase())).lane('0')
      const size = async () => (await server.sql('SHOW BINARY LOGS')).at(-1).File_size
      await lane.setIfAbsent('a', Buffer.alloc(100_000))
      const before = await size()
      await lane.delete(['a'])
      t.true((await size()) - before < 1_000)
    })

    it('not even an administrator writes to a server that has become read-only', async (t, server) => {
      const lane = (await open(t, await server.createDatabase())).lane('0')
      await lane.setIfAbsent('a', VALUE)
      await server.set('read_only', 1)
      await t.throwsAsync(lane.setIfAbsent('b', VALUE), { message: /read-only/ })
      await t.throwsAsync(lane.set('c', VALUE))
      await server.set('read_only', 0)
      t.deepEqual(await lane.getMany(['b', 'c']), [null, null])
    })
  }

  it('TLS checks what the URL asks for', async (t, server) => {
    const url = await server.createDatabase()
    // MySQL makes a certificate for itself.
    if (product !== 'MySQL') await isRefused(t, `${url}?sslmode=require`, /not support/)
    const authority = createCertificate({ name: 'authority' })
    await server.restartWithTls(createCertificate({ by: authority, names: ['127.0.0.1'], type: 'rsa' }))
    const ca = server.file('ca.pem', authority.cert)
    const byName = url.replace('127.0.0.1', 'localhost')
    for (const good of [
      url,
      `${url}?ssl-mode=REQUIRED`,
      `${url}?sslmode=verify-full&sslrootcert=${ca}`,
      `${byName}?sslmode=verify-ca&ca=${ca}`
    ])
      t.is(await certificateDays(await open(t, good)), good.includes('verify') ? 365 : undefined, good)
    await isRefused(t, `${url}?sslaccept=strict`, /certificate/)
    await isRefused(t, `${byName}?ca=${ca}`, /certificate/)
  })
}
