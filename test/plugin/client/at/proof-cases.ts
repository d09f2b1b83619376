// "Rolled back" is said only with proof, and the undo log is out of the application's way.
import { atSql, fenceSql, tablesSql } from '../../../../plugin/client/index.ts'
import { runCommand } from '../../../support/command.ts'
import { runSql } from '../../../support/databases.ts'
import { eventually } from '../../../support/eventually.ts'
import { atTest } from './harness.ts'

const STOCK =
  'CREATE TABLE stock (id INT PRIMARY KEY, amount INT); INSERT INTO stock VALUES (1, 10), (2, 10), (3, 10), (4, 10)'
const take = (id: number) => `UPDATE stock SET amount = amount - 1 WHERE id = ${id}`

atTest(
  'a row that was deleted, got another key, or was inserted again is dirty',
  async (t, { migrate, service, sql }) => {
    await migrate(STOCK)
    const { rollBack, pool } = await service()
    for (const [ours, theirs] of [
      [take(1), 'DELETE FROM stock WHERE id = 1'],
      ['INSERT INTO stock VALUES (5, 1)', 'UPDATE stock SET id = 6 WHERE id = 5'],
      ['DELETE FROM stock WHERE id = 2', 'INSERT INTO stock VALUES (2, 10)']
    ])
      t.is(await rollBack(() => pool.query(ours).then(() => sql(theirs!))), 'needsOperator', theirs)
  }
)

atTest(
  'a plain write stays in a row that the branch has changed and changed back',
  async (t, { migrate, service, sql, dialect }) => {
    await migrate(STOCK)
    const { rollBack, onConnection } = await service()
    const result = await rollBack(async () => {
      await onConnection(async (connection) => {
        for (const text of ['BEGIN', take(1), 'UPDATE stock SET amount = 10 WHERE id = 1', 'COMMIT'])
          await connection.query(text)
      })
      await sql('UPDATE stock SET amount = 50 WHERE id = 1')
    })
    t.is(result, dialect === 'mysql' ? 'needsOperator' : 'rolledBack')
    t.deepEqual(await sql('SELECT amount FROM stock WHERE id = 1'), [{ amount: 50 }])
  }
)

atTest(
  'a deleted row gets no invented value for a new column',
  async (t, { migrate, service, sql }) => {
    await migrate(STOCK)
    const { rollBack, pool } = await service()
    const deleteAnd = (id: number, column: string) =>
      rollBack(() =>
        pool.query(`DELETE FROM stock WHERE id = ${id}`).then(() => migrate(`ALTER TABLE stock ADD ${column}`))
      )
    t.is(await deleteAnd(1, 'cents INT NOT NULL DEFAULT 5, ADD note TEXT'), 'rolledBack')
    t.deepEqual(await sql('SELECT cents, note FROM stock WHERE id = 1'), [{ cents: 5, note: null }])
    t.is(await deleteAnd(2, "size ENUM('s', 'm') NOT NULL"), 'needsOperator')
  },
  'mysql'
)

atTest(
  'an undo log that was emptied, replaced or dropped needs a person',
  async (t, { migrate, service, sql, dialect }) => {
    await migrate(STOCK)
    const { rollBack, pool, pools } = await service()
    const drop = dialect === 'mysql' ? 'DROP TABLE undo_log, seata_installation' : 'DROP SCHEMA seata CASCADE'
    const losses = [
      () => sql('DELETE FROM undo_log'),
      () => migrate(drop).then(() => pools.maintain()),
      () => sql(drop)
    ]
    for (const [i, lose] of losses.entries()) {
      t.is(await rollBack(() => pool.query(take(4))), 'rolledBack')
      t.is(await rollBack(() => pool.query(take(i + 1)).then(lose)), 'needsOperator', String(lose))
    }
  }
)

atTest(
  'nothing in the schema of the application is needed',
  async (t, { migrate, service, sql, dump }) => {
    await migrate(`${STOCK}; ${fenceSql('postgres')}`)
    const { rollBack, pool, api } = await service()
    const step = api.step('step', { fence: pool, effects: 'local', run() {}, compensate() {} })
    const before = await dump()
    const result = await rollBack(async () => {
      await Promise.all([step(), pool.query(take(1))])
      await sql('DROP VIEW undo_log, tcc_fence_log; DROP SEQUENCE undo_log_id_seq')
      await Promise.all([step(), pool.query(take(2))])
    })
    t.deepEqual([result, await dump()], ['rolledBack', before])
    t.deepEqual(await sql("SELECT tablename FROM pg_tables WHERE schemaname = 'public'"), [{ tablename: 'stock' }])
  },
  'postgres'
)

atTest(
  'a role can write through row-level security, and sees nothing of it in the undo log',
  async (t, database) => {
    const { migrate, service, url } = database
    await migrate(`CREATE ROLE visitor LOGIN; ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO visitor; ${STOCK};
    ALTER TABLE stock ENABLE ROW LEVEL SECURITY; CREATE POLICY first ON stock USING (id = 1)`)
    const asVisitor = (sql: string) => runSql(url.replace('postgres@', 'visitor@'), sql)
    const { commit, pool, lines } = await service({ url: `${url}?options=-c role=visitor` })
    await commit(async () => {
      await pool.query(take(1))
      t.is(await database.undoLogs(), 1)
      t.deepEqual(await asVisitor('DELETE FROM undo_log WHERE log_status = 0 RETURNING *'), [])
      await t.throwsAsync(asVisitor('TABLE seata.undo_log'), { message: /permission denied/ })
    })
    await eventually(async () => (await database.undoLogs()) === 0, 'the deletion')
    const isWarning = ({ text }: { text: string }) => text.includes('row-level security hides')
    t.false(lines.some(isWarning))
    const check = async () => (await runCommand(['at-check', url])).join('\n')
    await runSql(url, 'GRANT SELECT ON seata.undo_log TO visitor')
    t.regex(await check(), /\nWARNING .* in seata\.undo_log .*: revoke .*\n1 of 1 .*$/)
    await migrate('DROP VIEW undo_log; CREATE TABLE undo_log (LIKE seata.undo_log INCLUDING ALL)')
    t.true((await service()).lines.some(isWarning), 'a table as in 0.3.0')
    t.regex(await check(), /\nWARNING .* in public\.undo_log .*: move it /)
  },
  'postgres'
)

atTest(
  'a user who may not create a schema gets the fence as a plain table',
  async (t, { sql, url }) => {
    await sql('CREATE ROLE modest LOGIN; GRANT CREATE ON SCHEMA public TO modest')
    await runSql(url.replace('postgres@', 'modest@'), fenceSql('postgres').repeat(2))
    t.deepEqual(await sql("SELECT schemaname FROM pg_tables WHERE tablename = 'tcc_fence_log'"), [
      { schemaname: 'public' }
    ])
  },
  'postgres'
)

atTest(
  'for a user with the name of our schema, that schema hides no tables',
  async (t, { sql, url, pool }) => {
    await sql('CREATE ROLE seata LOGIN SUPERUSER')
    const own = pool(1, url.replace('postgres@', 'seata@'))
    const schemasOf = async (table: string) =>
      (await sql(`SELECT schemaname FROM pg_tables WHERE tablename = '${table}'`)).map(({ schemaname }) => schemaname)
    await own.query(`CREATE TABLE IF NOT EXISTS stock (id INT PRIMARY KEY); ${fenceSql('postgres')}`.repeat(2))
    t.deepEqual(await schemasOf('stock'), ['public'])
    await t.throwsAsync(own.query(tablesSql('postgres').join('\n')), { message: /SET search_path/ })
    await own.query(`${(await atSql(own)).join(';')}; ${fenceSql('postgres')}`.repeat(2))
    t.deepEqual([await schemasOf('undo_log'), await schemasOf('tcc_fence_log')], [['public'], ['public']])
  },
  'postgres'
)

atTest('a row that gets another key is locked under both', async (t, { migrate, service }) => {
  await migrate(STOCK)
  const { rollBack, pool } = await service({ lockConstraints: false })
  const other = await service({ lockRetries: 1 })
  await rollBack(async () => {
    await pool.query('UPDATE stock SET id = 9 WHERE id = 1')
    for (const sql of ['INSERT INTO stock VALUES (1, 0)', take(9)])
      await t.throwsAsync(
        other.commit(() => other.pool.query(sql)),
        { code: 'SEATA_LOCK_CONFLICT' }
      )
  })
})

atTest(
  'the undo log of a stuck rollback is kept, however old it is',
  async (t, { migrate, service, sql, undoLogs }) => {
    await migrate(STOCK)
    const { rollBack, pool, pools } = await service()
    t.is(await rollBack(() => pool.query(take(1)).then(() => sql(take(1)))), 'needsOperator')
    // An old guard of an earlier branch goes alone.
    await sql(`INSERT INTO undo_log (xid, branch_id, context, rollback_info, log_status, log_created, log_modified)
    SELECT xid, 1, context, rollback_info, 1, log_created, log_modified FROM undo_log WHERE branch_id > 0;
    UPDATE undo_log SET log_created = '2020-01-01' WHERE branch_id > 0`)
    await pools.maintain()
    t.is(await undoLogs(), 1)
  }
)
