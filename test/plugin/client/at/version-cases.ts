// Version columns: counters that a rollback raises, and data that it restores.
import { jdbcUrlOf } from '../../../../plugin/client/databases/jdbc-url.ts'
import { startClient } from '../../../support/node-client.ts'
import { type AtDatabase, atTest, fullAtTest, type Service, send, serviceOf, valuesOf } from './harness.ts'

const UNSTATED = { code: 'SEATA_OPTION_INVALID', message: /^versionColumns must be stated/ }
const PAGE = 'CREATE TABLE page (id INT PRIMARY KEY, version INT); INSERT INTO page VALUES (1, 1)'
const RAISE = 'UPDATE page SET version = version + 1'

/** A service that has skipped the checks of the start. */
async function unchecked(t: Parameters<typeof startClient>[0], database: AtDatabase, options = {}): Promise<Service> {
  const [client, plain] = [await startClient(t, database.port), database.pool()]
  return serviceOf(client, client.api.at(plain, options), plain)
}

atTest('a rollback gives a row a version that it has never had, also after several branches', async (t, database) => {
  await database.migrate(
    `CREATE TABLE wallet (id INT PRIMARY KEY, balance INT, version INT, tag INT GENERATED ALWAYS AS (version * 2) STORED)`
  )
  const service = await database.service({ versionColumns: ['version'] })
  const [counted, uncounted] = [
    'UPDATE wallet SET balance = balance + 5, version = version + 1',
    'UPDATE wallet SET balance = 0'
  ]
  for (const [version, ...statements] of [
    [3, counted],
    [4, 'BEGIN', counted, counted, 'COMMIT'],
    [7, counted, counted, counted],
    [3, uncounted, counted, uncounted],
    [3, counted, 'DELETE FROM wallet'],
    [3, 'INSERT INTO wallet (id, balance, version) VALUES (2, 0, 1)', counted],
    [1, 'UPDATE wallet SET version = 7']
  ] as const) {
    await database.sql('DELETE FROM wallet; INSERT INTO wallet (id, balance, version) VALUES (1, 100, 1)')
    t.is(await service.rollBack(() => send(service, ...statements)), 'rolledBack')
    t.deepEqual(await valuesOf(database, 'wallet'), [[1, 100, version, 2 * version]], statements.join())
  }
  const outcome = await service.rollBack(() =>
    send(service, counted).then(() => database.sql('UPDATE wallet SET version = version + 1'))
  )
  t.is(outcome, 'needsOperator')
})

atTest('versionColumns names the counters, and one in a unique key is data', async (t, database) => {
  await database.migrate(
    'CREATE TABLE page (id INT PRIMARY KEY, version INT, edits INT, draft INT UNIQUE); INSERT INTO page VALUES (1, 1, 1, 1)'
  )
  const { rollBack, pool } = await database.service({ versionColumns: ['edits', 'draft'] })
  await rollBack(() => pool.query('UPDATE page SET version = 2, edits = 2, draft = 2'))
  t.deepEqual(await valuesOf(database, 'page'), [[1, 1, 3, 1]])
})

fullAtTest('a number named version needs versionColumns at the start, unless it is in a key', async (t, database) => {
  await database.migrate(`CREATE TABLE step (version INT PRIMARY KEY, lock_version INT); CREATE TABLE tool (id INT PRIMARY KEY, version VARCHAR(9));
    CREATE TABLE keyless (version INT)`)
  await database.service()
  await database.migrate(PAGE)
  await t.throwsAsync(database.service(), {
    ...UNSTATED,
    message: /version of page may .* \['version', 'lock_version'\] if .* \['lock_version'\] if .*'page.version'/
  })
  await database.service({ versionColumns: [] })
})

fullAtTest('a version that has come since the start is not raised without versionColumns', async (t, database) => {
  await database.migrate()
  const service = await database.service()
  await database.migrate(PAGE)
  for (const statements of [[RAISE], ['UPDATE page SET version = 2'], ['BEGIN', RAISE, RAISE, 'COMMIT']])
    await t.throwsAsync(
      service.commit(() => send(service, ...statements)),
      UNSTATED
    )
  t.is(await service.rollBack(() => send(service, 'UPDATE page SET version = 9')), 'rolledBack')
  await service.pool.query(RAISE)
  t.deepEqual(await valuesOf(database, 'page'), [[1, 2]])
})

atTest(
  'version can be a counter in one table and data in another, and the list counts as given',
  async (t, database) => {
    await database.migrate(`${PAGE}; ${PAGE.replaceAll('page', 'wallet')}`)
    const versionColumns = ['wallet.version']
    const service = await database.service({ versionColumns })
    versionColumns[0] = 'page.version'
    await service.rollBack(() => send(service, RAISE, RAISE.replace('page', 'wallet')))
    t.deepEqual([await valuesOf(database, 'page'), await valuesOf(database, 'wallet')], [[[1, 1]], [[1, 3]]])
  }
)

atTest('versionColumns must not misspell a table, or its counter would count as data', async (t, database) => {
  await database.migrate(PAGE)
  const options = { versionColumns: ['public.page.version'] }
  const expected = {
    code: 'SEATA_OPTION_INVALID',
    message: /such as 'page.version', and 'public.page.version' is none/
  }
  await t.throwsAsync(database.service(options), expected)
  const { commit, pool } = await unchecked(t, database, options)
  await t.throwsAsync(
    commit(() => pool.query(RAISE)),
    expected
  )
})

atTest('a service without versionColumns restores what another has stated to be data', async (t, database) => {
  await database.migrate(PAGE)
  const writer = await database.service({ versionColumns: [] })
  const { rollBack } = await unchecked(t, database)
  await rollBack((xid) => writer.api.join(xid, () => writer.pool.query(RAISE)).then(writer.close))
  t.deepEqual(await valuesOf(database, 'page'), [[1, 1]])
})

fullAtTest('the undo logs of 1.0.0 follow its guess, unless versionColumns is stated', async (t, database) => {
  await database.migrate(PAGE)
  const name = database.dialect === 'mysql' ? '`page`' : 'public.page'
  for (const [versionColumns, assignsVersion, version] of [
    [undefined, true, 1],
    [undefined, undefined, 3],
    [[], undefined, 1],
    [['version'], true, 3]
  ] as const) {
    const service = await (versionColumns ? database.service({ versionColumns }) : unchecked(t, database))
    const resourceId = jdbcUrlOf(service.plain)
    const change = {
      table: name,
      statement: 1,
      before: { id: '1', version: '1' },
      after: { id: '1', version: '2' },
      assignsVersion
    }
    const outcome = await service.rollBack(async (xid) => {
      const id = await service.resources.register({ xid, branchType: 0, resourceId, lockKeys: 'page:1' })
      await database.sql(`UPDATE page SET version = 2; INSERT INTO undo_log (xid, branch_id, context, rollback_info, log_status, log_created, log_modified)
        VALUES ('${xid}', ${id}, 'serializer=fastify-seata-1&compressorType=NONE', '${JSON.stringify({ changes: [change] })}', 0, now(), now())`)
    })
    t.deepEqual([outcome, await valuesOf(database, 'page')], ['rolledBack', [[1, version]]])
    await service.close()
  }
})
