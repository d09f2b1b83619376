// What is special about MySQL and MariaDB: each case is restored exactly, or refused before its local commit.
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { ExecutionContext } from 'ava'
import { atSql } from '../../../../plugin/client/at/migration.ts'
import { findTool } from '../../../interop/processes.ts'
import { type AtDatabase, atTest, longAtTest, type Service } from './harness.ts'

const STOCK = `CREATE TABLE stock (id INT AUTO_INCREMENT PRIMARY KEY, amount INT NOT NULL);
  INSERT INTO stock VALUES (1, 100), (2, 100), (3, 100)`
const TAKE = 'UPDATE stock SET amount = amount - 1 WHERE id = 1'

const runProgram = promisify(execFile)
const mysqlTest = (title: string, run: Parameters<typeof atTest>[1]) => atTest(title, run, 'mysql')
const isMariaDb = async ({ sql }: AtDatabase) => (await sql('SELECT VERSION() AS text'))[0].text.includes('MariaDB')

/** Each check runs its statements one by one in a global transaction. */
function checksOf(t: ExecutionContext, database: AtDatabase, service: Service) {
  const run = async (statements: string[]) => {
    for (const sql of statements) await service.pool.query(sql)
  }
  return {
    async isRestored(...statements: string[]) {
      const before = await database.dump()
      const result = await service.rollBack(async () => {
        await run(statements)
        t.not(await database.dump(), before)
      })
      t.is(result, 'rolledBack', String(service.lines.findLast(({ fields }) => fields?.err)?.fields?.err))
      t.is(await database.dump(), before)
    },
    async isRefused(sql: string, message: RegExp) {
      const before = await database.dump()
      await t.throwsAsync(
        service.commit(() => run([sql])),
        { code: 'SEATA_CANNOT_UNDO', message },
        sql
      )
      t.is(await database.dump(), before)
    },
    /** Somebody else runs `meanwhile` before the rollback, which must then change nothing. */
    async needsOperator(sql: string, meanwhile: string, message: RegExp) {
      let left = ''
      const result = await service.rollBack(async () => {
        await run([sql])
        await database.sql(meanwhile)
        left = await database.dump()
      })
      t.is(result, 'needsOperator')
      t.regex(String(service.lines.findLast(({ fields }) => fields?.err)?.fields?.err), message)
      t.is(await database.dump(), left)
    }
  }
}

async function start(t: ExecutionContext, database: AtDatabase, schema: string, options = {}) {
  await database.migrate(schema)
  const service = await database.service(options)
  return { ...service, ...checksOf(t, database, service) }
}

mysqlTest('a change that could cascade is refused for a foreign key that is new', async (t, database) => {
  const { isRestored, isRefused, needsOperator } = await start(t, database, STOCK)
  await isRestored('DELETE FROM stock WHERE id = 1')
  await database.sql(`CREATE TABLE line (id INT PRIMARY KEY, item INT,
    CONSTRAINT of_item FOREIGN KEY (item) REFERENCES stock (ID) ON DELETE CASCADE ON UPDATE SET NULL); INSERT INTO line VALUES (1, 1)`)
  await isRefused('DELETE FROM stock WHERE id = 1', /`stock`.*ON DELETE.*at-sql/)
  await isRefused('REPLACE INTO stock VALUES (1, 5)', /ON DELETE/)
  await isRefused('UPDATE stock SET id = 9 WHERE id = 1', /`stock`.*ON UPDATE SET NULL/)
  await database.migrate()
  await isRestored(TAKE, 'INSERT INTO stock VALUES (4, 1)', 'INSERT INTO line VALUES (2, 4)', 'DELETE FROM line')
  await needsOperator('INSERT INTO stock VALUES (5, 1)', 'INSERT INTO line VALUES (3, 5)', /`line`.*no parent.*of_item/)
  await needsOperator('DELETE FROM line WHERE id = 1', 'DELETE FROM stock WHERE id = 1', /`line`.*no parent/)
  await needsOperator('DELETE FROM line', 'SET foreign_key_checks = 0; DROP TABLE stock', /`line`.*stock.*exist/)
})

mysqlTest('another database is not written, neither directly nor by a cascade', async (t, database) => {
  const { isRestored, isRefused, commit, pool } = await start(t, database, STOCK)
  const own = new URL(database.url).pathname.slice(1)
  await database.sql(`CREATE DATABASE ${own}_b; CREATE TABLE ${own}_b.line (id INT PRIMARY KEY, item INT,
    FOREIGN KEY (item) REFERENCES ${own}.stock (id) ON DELETE CASCADE); INSERT INTO ${own}_b.line VALUES (7, 1)`)
  await isRefused(`DELETE FROM ${own}_b.line`, /`line`.*not in the database of the pool/)
  await database.migrate()
  await isRefused('DELETE FROM stock', /ON DELETE CASCADE.*_b`.`line`/)
  await isRestored(`INSERT INTO ${own}.stock SELECT * FROM ${own}_b.line`)
  await t.throwsAsync(
    commit(() => pool.query(`USE ${own}_b`)),
    { code: 'SEATA_STATEMENT_UNSUPPORTED' }
  )
  await pool.query(`USE ${own}_b`)
  await t.throwsAsync(
    commit(() => pool.query('DELETE FROM line')),
    { message: /USE|database/ }
  )
  t.is((await database.sql(`SELECT * FROM ${own}_b.line`)).length, 1)
})

/** A second database whose view calls a function that writes to a table without triggers. */
async function withWritingView({ url, sql }: AtDatabase) {
  const own = new URL(url).pathname.slice(1)
  const other = `other${own}`
  await sql(`CREATE DATABASE ${other}; CREATE TABLE ${other}.visit (id INT AUTO_INCREMENT PRIMARY KEY);
    CREATE FUNCTION ${other}.note() RETURNS INT BEGIN INSERT INTO ${other}.visit VALUES (); RETURN 1; END;
    CREATE VIEW ${other}.noting AS SELECT ${other}.note() AS one; CREATE VIEW ${other}.harmless AS SELECT 1 AS one`)
  return { own, other, visits: async () => (await sql(`SELECT * FROM ${other}.visit`)).length }
}

mysqlTest('a write behind a view of another database is refused', async (t, database) => {
  const { other, visits } = await withWritingView(database)
  const { isRestored, isRefused } = await start(t, database, STOCK)
  await isRefused(`SELECT * FROM ${other}.noting`, /`visit`.*not in the database of the pool/)
  await isRestored(`UPDATE stock SET amount = (SELECT one FROM ${other}.harmless)`)
  t.is(await visits(), 0)
})

mysqlTest('a database that the account of the migration cannot see is not written', async (t, database) => {
  const { own, other, visits } = await withWritingView(database)
  const account = `migrator${own}`
  await database.sql(`${STOCK}; CREATE USER ${account}@'127.0.0.1'; GRANT ALL ON ${own}.* TO ${account}@'127.0.0.1'`)
  const migrator = database.pool(1, database.url.replace('root', account))
  for (const statement of await atSql(migrator)) await migrator.query(statement)
  const { isRestored, isRefused } = checksOf(t, database, await database.service())
  await isRefused(`INSERT INTO ${other}.visit VALUES ()`, /`visit`.*not in the database of the pool/)
  await isRefused(`SELECT ${other}.note()`, /note.*may not read this routine/)
  await isRefused(`SELECT * FROM ${other}.noting`, /noting.*may not read this view/)
  await isRestored(TAKE)
  t.is(await visits(), 0)
})

mysqlTest(
  'right after a schema change, outdated triggers refuse writes until the SQL is applied again',
  async (t, database) => {
    const { isRestored, isRefused, pool } = await start(t, database, STOCK)
    const migrations = [
      'ALTER TABLE stock ADD note VARCHAR(10) DEFAULT 1 INVISIBLE',
      'ALTER TABLE stock MODIFY note FLOAT',
      'ALTER TABLE stock RENAME COLUMN note TO weight',
      'ALTER TABLE stock DROP weight',
      'ALTER TABLE stock ADD at DATETIME(6)',
      'ALTER TABLE stock MODIFY at DATETIME(6) ON UPDATE CURRENT_TIMESTAMP(6)',
      'RENAME TABLE stock TO old; CREATE TABLE stock LIKE old; INSERT INTO stock SELECT * FROM old'
    ]
    for (const migration of migrations) {
      await database.sql(migration)
      await isRefused('DELETE FROM stock', /`stock`.*triggers.*at-sql/)
      await pool.query(TAKE)
      await database.migrate('', ['stock'])
      await isRestored('UPDATE stock SET amount = 100', 'DELETE FROM stock')
    }
    await database.sql('RENAME TABLE stock TO away')
    await pool.query('UPDATE away SET amount = 1')
    await isRefused('UPDATE away SET amount = 2', /`away`.*outdated/)
    await database.sql('RENAME TABLE away TO stock')
    const [{ Trigger: name }] = await database.sql("SHOW TRIGGERS WHERE Event = 'DELETE' AND `Table` = 'stock'")
    await database.sql(`DROP TRIGGER ${name}`)
    await isRefused('DELETE FROM stock', /`stock`.*outdated/)
    t.regex(JSON.stringify((await database.service()).lines), /`stock`.*outdated/)
  }
)

mysqlTest('a rollback after a schema change keeps an added column, and stops at a dropped one', async (t, database) => {
  const { rollBack, pool, needsOperator } = await start(t, database, STOCK)
  const result = await rollBack(async () => {
    await pool.query(TAKE)
    await database.sql("ALTER TABLE stock ADD at DATETIME DEFAULT '2020-01-01' ON UPDATE CURRENT_TIMESTAMP")
  })
  t.is(result, 'rolledBack')
  t.deepEqual(await database.sql('SELECT amount, YEAR(at) AS y FROM stock WHERE id = 1'), [{ amount: 100, y: 2020 }])
  await database.migrate()
  await needsOperator(TAKE, 'ALTER TABLE stock DROP at', /column at no longer exists/)
})

mysqlTest('a table without triggers can be read, but not written in any way', async (t, database) => {
  const { isRestored, isRefused, pool, commit } = await start(t, database, STOCK)
  const message = /`later`.*no triggers/
  await database.sql('CREATE TABLE later (id INT PRIMARY KEY); INSERT INTO later VALUES (7)')
  await isRefused('INSERT INTO later VALUES (1)', message)
  await database.sql(`CREATE PROCEDURE clear() DELETE FROM later; CREATE PROCEDURE indirect() BEGIN SELECT 1; CALL clear(); END;
    CREATE PROCEDURE take() BEGIN ${TAKE}; SELECT * FROM later; END; CREATE VIEW seen AS SELECT * FROM later;
    CREATE FUNCTION cleared() RETURNS INT DETERMINISTIC BEGIN DELETE FROM later; RETURN 1; END;
    CREATE PROCEDURE dynamic() BEGIN PREPARE one FROM 'DELETE FROM later'; EXECUTE one; END`)
  await isRefused('CALL indirect()', message)
  await isRefused('SELECT cleared()', message)
  await isRefused('DELETE FROM seen', message)
  await isRefused('UPDATE stock, `later` SET amount = 0, later.id = 8', message)
  await isRefused('CALL dynamic()', /dynamic.*EXECUTE/)
  await t.throwsAsync(
    commit(() => pool.query('DELETE FROM ??', ['later'])),
    { message }
  )
  await isRestored('CALL take()', 'SELECT * FROM seen, later', 'INSERT INTO stock SELECT id, id FROM later')
})

mysqlTest('quotes in the texts of a routine or trigger hide no write', async (t, database) => {
  const hidden = (text: string) => `SET @a = ${text}; DELETE FROM later; SET @a = 'b'`
  const schema = `${STOCK}; CREATE TABLE later (id INT); INSERT INTO later VALUES (7);
    CREATE PROCEDURE quote_mark() BEGIN ${hidden("'it''s'")}; END; CREATE PROCEDURE backslash() BEGIN ${hidden("'a\\\\'")}; END;
    CREATE TRIGGER own AFTER UPDATE ON stock FOR EACH ROW IF @seata_undoing IS NULL THEN ${hidden("'it\\'s'")}; END IF`
  const { isRefused } = await start(t, database, schema)
  for (const sql of ['CALL quote_mark()', 'CALL backslash()', TAKE]) await isRefused(sql, /`later`/)
})

mysqlTest('IGNORE is undone, except where MariaDB reports updates that it has skipped', async (t, database) => {
  const { isRestored, isRefused } = await start(t, database, STOCK)
  await isRestored(
    'INSERT IGNORE INTO stock VALUES (1, 0), (4, 0)',
    'INSERT IGNORE INTO stock VALUES (1, 0) ON DUPLICATE KEY UPDATE id = 2',
    'DELETE IGNORE FROM stock WHERE id = 3'
  )
  const skipped = 'UPDATE IGNORE stock SET id = 2 WHERE id = 1'
  if (await isMariaDb(database)) await isRefused(skipped, /`stock`.*UPDATE IGNORE/)
  else await isRestored(skipped, TAKE)
})

atTest(
  'periods and foreign keys on virtual columns, which only MariaDB has, are refused',
  async (t, database) => {
    const schema = `${STOCK}; CREATE TABLE line (id INT PRIMARY KEY, a INT, item INT AS (a), KEY (item), FOREIGN KEY (item) REFERENCES stock (id));
    CREATE TABLE stay (id INT, a DATE, b DATE, PERIOD FOR p (a, b), PRIMARY KEY (id, p WITHOUT OVERLAPS));
    INSERT INTO line (id, a) VALUES (1, 1); INSERT INTO stay VALUES (1, '2020-01-01', '2021-01-01')`
    const { isRestored, isRefused } = await start(t, database, schema)
    await isRefused('DELETE FROM line', /`line`.*foreign key.*virtual column item/)
    await isRefused(
      "UPDATE stay FOR PORTION OF p FROM '2020-03-01' TO '2020-05-01' SET id = id",
      /`stay`.*FOR PORTION OF/
    )
    await isRestored('DELETE FROM stay', 'DELETE FROM stock WHERE id = 2')
  },
  'MariaDB'
)

mysqlTest('a function that ignores the error of a limit leaves no change behind', async (t, database) => {
  const schema = `${STOCK}; CREATE FUNCTION careless() RETURNS INT DETERMINISTIC
    BEGIN DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; UPDATE stock SET amount = 0; RETURN 1; END`
  const { isRestored, isRefused } = await start(t, database, schema, { maxRows: 2, size: 1 })
  await isRefused('SELECT careless()', /`stock`.*ignored/)
  await isRestored(TAKE)
})

mysqlTest(
  'a write that stays because its table has just left InnoDB is not reported as refused',
  async (t, database) => {
    const { commit, pool, isRefused, transactions } = await start(t, database, STOCK)
    await database.sql('ALTER TABLE stock ENGINE = MyISAM')
    const stays = { code: 'SEATA_NEEDS_OPERATOR', message: /`stock`.*MyISAM.*stays/ }
    const { xid } = await t.throwsAsync<any>(
      commit(async () => t.like(await t.throwsAsync(pool.query(TAKE), stays), { outcome: 'rolledBack' })),
      { code: 'SEATA_NEEDS_OPERATOR' }
    )
    t.like(await transactions.requests.status(xid), { outcome: 'rolledBack', needsOperator: true })
    await isRefused(TAKE, /`stock`.*MyISAM/)
  }
)

mysqlTest('tables that cannot be undone are left out of the migration, and refused', async (t, database) => {
  const tables: [string, string, RegExp][] = [
    ['isam', '(id INT PRIMARY KEY) ENGINE = MyISAM', /`isam`.*engine is MyISAM/],
    ['keyless', '(id INT UNIQUE)', /`keyless`.*no primary key/]
  ]
  if (await isMariaDb(database))
    tables.push(['dated', '(id INT PRIMARY KEY) WITH SYSTEM VERSIONING', /`dated`.*history/])
  const schema = tables.map(([name, rest]) => `CREATE TABLE ${name} ${rest}`).join('; ')
  const { isRefused } = await start(t, database, schema)
  for (const [name, , message] of tables) {
    await t.throwsAsync(database.migrate('', [name]), { message })
    await isRefused(`INSERT INTO ${name} VALUES (1)`, message)
  }
  await database.sql('CREATE TABLE newer (id INT PRIMARY KEY) ENGINE = MyISAM')
  await isRefused('INSERT INTO newer VALUES (1)', /`newer`.*MyISAM/)
})

mysqlTest('a trigger of the application is refused, unless it stays out of rollbacks', async (t, database) => {
  const schema = `${STOCK}; CREATE TABLE audit (id INT AUTO_INCREMENT PRIMARY KEY, item INT, FOREIGN KEY (item) REFERENCES stock (id))`
  const { isRestored, isRefused, needsOperator } = await start(t, database, schema)
  const trigger = (when: string, body: string) =>
    database.sql(`DROP TRIGGER IF EXISTS own; CREATE TRIGGER own ${when} ON stock FOR EACH ROW ${body}`)
  const [double, log] = ['SET NEW.amount = NEW.amount * 2', 'INSERT INTO audit (item) VALUES (NEW.id)']
  await trigger('BEFORE UPDATE', double)
  await isRefused(TAKE, /`stock`.*trigger own.*@seata_undoing/)
  await trigger('BEFORE UPDATE', `IF @seata_undoing IS NULL THEN ${double}; END IF`)
  await isRestored(TAKE, TAKE)
  await trigger('AFTER INSERT', `IF @seata_undoing IS NULL THEN ${log}; END IF`)
  await isRestored('INSERT INTO stock VALUES (4, 1)', 'DELETE FROM stock WHERE id = 2')
  await trigger('BEFORE UPDATE', `IF @seata_undoing IS NOT NULL THEN ${double}; END IF`)
  await needsOperator(TAKE, 'DO 0', /`stock`.*would not be as before/)
  await trigger('AFTER UPDATE', `IF @seata_undoing IS NOT NULL THEN ${log}; END IF`)
  await needsOperator('UPDATE stock SET amount = 0 WHERE id = 2', 'DO 0', /`stock`.*would change other rows/)
})

mysqlTest('a plain write is not taken for the recording or rollback of another session', async (t, database) => {
  const service = await start(t, database, `${STOCK}; CREATE TABLE audit (id INT AUTO_INCREMENT PRIMARY KEY)`)
  await database.sql(`CREATE TRIGGER own AFTER UPDATE ON stock FOR EACH ROW
    IF @seata_undoing IS NULL THEN INSERT INTO audit VALUES (); END IF`)
  await service.commit(() => service.pool.query(TAKE))
  await database.sql(TAKE)
  // The rollback is then the first to run the triggers.
  t.is(await service.rollBack(() => service.pool.query(TAKE).then(() => database.sql('FLUSH TABLES'))), 'rolledBack')
  await database.sql(TAKE)
  t.is((await database.sql('SELECT id FROM audit')).length, 3)
})

mysqlTest('statements that commit implicitly are refused', async (t, database) => {
  const { isRefused } = await start(t, database, `${STOCK}; CREATE PROCEDURE hidden() BEGIN ${TAKE}; COMMIT; END`)
  for (const sql of ['TRUNCATE stock', 'ALTER TABLE stock ADD note INT', 'DROP TABLE stock', 'LOCK TABLES stock WRITE'])
    await isRefused(sql, /`stock`.*TRUNCATE, DDL/)
  for (const sql of ['CALL hidden()', '/*! COMMIT */', 'CREATE TABLE other (id INT)'])
    await isRefused(sql, /TRUNCATE, DDL/)
  await isRefused('SET @seata_capture = NULL', /@seata_capture/)
})

mysqlTest('after a deadlock, the rest of the local transaction is refused', async (t, database) => {
  const schema = `${STOCK}; CREATE PROCEDURE swallow() BEGIN DECLARE CONTINUE HANDLER FOR 1213 DO 0; UPDATE stock SET amount = 0 WHERE id = 2; END`
  const { commit, onConnection } = await start(t, database, schema)
  const other = await database.pool().getConnection()
  const before = await database.dump()
  for (const sql of ['UPDATE stock SET amount = 0 WHERE id = 2', 'CALL swallow()']) {
    // The server chooses the transaction with fewer changes as the victim.
    await other.query('BEGIN')
    await other.query(`INSERT INTO stock (amount) VALUES ${Array(50).fill('(0)')}`)
    await other.query('UPDATE stock SET amount = 5 WHERE id = 2')
    const committing = commit(() =>
      onConnection(async (connection) => {
        await connection.beginTransaction()
        await connection.query(TAKE)
        await Promise.all([connection.query(sql).catch(() => {}), other.query(TAKE)])
        await other.query('ROLLBACK')
        await connection.query('UPDATE stock SET amount = 0 WHERE id = 3').catch(() => {})
        await t.throwsAsync(connection.commit(), { code: 'SEATA_LOCAL_TRANSACTION_LOST' })
        await connection.query('SELECT * FROM stock')
      })
    )
    await t.throwsAsync(committing, { code: 'SEATA_ROLLED_BACK' })
    t.is(await database.dump(), before)
  }
})

mysqlTest('JSON that its text would not restore is refused', async (t, database) => {
  const schema = `CREATE TABLE docs (id INT PRIMARY KEY, amount INT, doc JSON);
    INSERT INTO docs VALUES (1, 0, JSON_OBJECT('price', 1.50)), (2, 0, JSON_OBJECT('day', DATE '2020-01-01')), (3, 0, '{}')`
  const { isRestored, isRefused } = await start(t, database, schema)
  await isRestored('UPDATE docs SET amount = 1', "UPDATE docs SET doc = JSON_OBJECT('price', 1.50) WHERE id = 3")
  // MariaDB stores JSON as text.
  for (const sql of ['DELETE FROM docs WHERE id = 1', "UPDATE docs SET doc = '1' WHERE id = 2"])
    await ((await isMariaDb(database)) ? isRestored(sql) : isRefused(sql, /`docs`.*column doc.*JSON/))
})

mysqlTest('odd names, and both hours at the end of daylight saving time', async (t, database) => {
  const table = '`a ``?é; b`'
  const schema = `CREATE TABLE ${table} (\`select\` INT PRIMARY KEY, \`old_image\` TIMESTAMP NULL, \`__proto__\` INT, \`a'b\\\` INT);
    SET time_zone = '+00:00'; INSERT INTO ${table} VALUES (1, '2023-10-29 00:30', 1, 1), (2, '2023-10-29 01:30', 2, 2)`
  const { isRestored } = await start(t, database, schema)
  await isRestored(`DELETE FROM ${table}`)
})

mysqlTest('applying the SQL again under load loses no change', async (t, database) => {
  const { rollBack, pool, plain } = await start(t, database, STOCK)
  const statements = await atSql(plain)
  t.false(statements.some((sql) => sql.startsWith('DROP')))
  await database.sql('ALTER TABLE stock ADD note INT DEFAULT 7; UPDATE stock SET note = id')
  const before = await database.dump()
  const outcomes: string[] = []
  for (const sql of [...(await atSql(plain)), ...statements]) {
    const write = () =>
      rollBack(() => pool.query('REPLACE INTO stock (id, amount) VALUES (1, 0)')).catch(({ code }) => code)
    outcomes.push((await Promise.all([write(), plain.query(sql)]))[0])
  }
  t.deepEqual([...new Set(outcomes)], ['SEATA_CANNOT_UNDO', 'rolledBack'])
  t.is(await database.dump(), before)
})

mysqlTest(
  'a user with few privileges gets the same checks, and no change that it could not undo',
  async (t, database) => {
    const name = new URL(database.url).pathname.slice(1)
    await database.migrate(
      `${STOCK}; CREATE TABLE secret (item INT, FOREIGN KEY (item) REFERENCES stock (id) ON DELETE CASCADE);
    INSERT INTO secret VALUES (1); CREATE TABLE ledger (id INT PRIMARY KEY)`
    )
    const grants = ['stock', 'undo_log'].map(
      (table) => `GRANT SELECT, INSERT, UPDATE, DELETE ON ${table} TO ${name}@'127.0.0.1'`
    )
    await database.sql(
      `CREATE USER IF NOT EXISTS ${name}@'127.0.0.1'; ${grants.join('; ')}; GRANT SELECT, INSERT, EXECUTE ON ${name}.* TO ${name}@'127.0.0.1'`
    )
    const { isRestored, isRefused } = checksOf(
      t,
      database,
      await database.service({ url: database.url.replace('root', name) })
    )
    await isRestored(TAKE, 'INSERT INTO stock VALUES (4, 1)')
    await isRefused('DELETE FROM stock', /ON DELETE CASCADE/)
    await isRefused('INSERT INTO ledger VALUES (1)', /`ledger`.*privilege.*denied/)
  }
)

mysqlTest('limit: max_allowed_packet', async (t, database) => {
  const schema = 'CREATE TABLE files (id INT PRIMARY KEY, body LONGBLOB); INSERT INTO files VALUES (1, NULL)'
  const [{ packet }] = await database.sql('SELECT @@max_allowed_packet AS packet')
  await database.sql('SET GLOBAL max_allowed_packet = 1048576')
  try {
    const { isRestored, isRefused } = await start(t, database, schema)
    const fill = (bytes: number) => `UPDATE files SET body = REPEAT('x', ${bytes})`
    await isRestored(fill(300_000), 'DELETE FROM files')
    for (const bytes of [400_000, 500_000, 600_000]) await isRefused(fill(bytes), /`files`.*max_allowed_packet/)
  } finally {
    await database.sql(`SET GLOBAL max_allowed_packet = ${packet}`)
  }
})

mysqlTest('the output of at-sql runs in the program mariadb', async (t, database) => {
  await database.sql(STOCK)
  const { port, pathname } = new URL(database.url)
  const cli = join(import.meta.dirname, '../../../../plugin/cli.ts')
  const { stdout } = await runProgram(process.execPath, [cli, 'at-sql', database.url])
  const applied = runProgram(findTool('mariadb'), [
    '--no-defaults',
    '-h127.0.0.1',
    `-P${port}`,
    '-uroot',
    pathname.slice(1)
  ])
  applied.child.stdin!.end(stdout)
  await applied
  await checksOf(t, database, await database.service()).isRestored(TAKE)
})

longAtTest(
  'limit: 100,000 rows are refused, and 40,000 are undone with higher limits',
  async (t, database) => {
    const digit = `(${Array.from({ length: 10 }, (_, n) => `SELECT ${n} AS n`).join(' UNION ')})`
    const fill = `INSERT INTO stock (amount) SELECT a.n FROM ${[...'abcde'].map((name) => `${digit} ${name}`)}`
    const { isRefused } = await start(t, database, `${STOCK}; ${fill}`)
    await isRefused('UPDATE stock SET amount = amount + 1', /`stock`.*maxRows/)
    const large = await database.service({ maxRows: 200_000, maxBytes: 2 ** 25 })
    await checksOf(t, database, large).isRestored('UPDATE stock SET amount = amount + 1 LIMIT 40000')
    await checksOf(t, database, large).isRestored('DELETE FROM stock LIMIT 40000')
  },
  'mysql'
)
