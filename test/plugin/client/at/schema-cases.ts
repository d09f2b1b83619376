// Schemas as applications have them, with an owner who is no superuser, and their migrations.
import { atSql } from '../../../../plugin/client/index.ts'
import { runCommand } from '../../../support/command.ts'
import { eventually } from '../../../support/eventually.ts'
import { type AtDatabase, atTest } from './harness.ts'

const CANNOT_UNDO = { code: 'SEATA_CANNOT_UNDO' }
const TABLES = `CREATE TABLE item (id INT PRIMARY KEY, stock INT, edits INT); CREATE TABLE audit (id SERIAL PRIMARY KEY, note TEXT);
  INSERT INTO item VALUES (1, 10, 0);`
const TRIGGERS = {
  postgres: `CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.edits = OLD.edits + 1; RETURN NEW; END $$;
    CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO audit (note) VALUES (TG_ARGV[0]); RETURN NULL; END $$;
    CREATE TRIGGER "a FOR EACH ROW b" BEFORE UPDATE ON item FOR EACH ROW WHEN (NEW.stock::text <> ') EXECUTE FUNCTION ') EXECUTE FUNCTION touch();
    CREATE CONSTRAINT TRIGGER z AFTER UPDATE ON item FOR EACH ROW EXECUTE FUNCTION note('it''s');
    CREATE TRIGGER y AFTER UPDATE ON item EXECUTE FUNCTION note('second')`,
  mysql: `CREATE TRIGGER \`a FOR EACH ROW b\` BEFORE UPDATE ON item FOR EACH ROW SET NEW.edits = OLD.edits + 1;
    CREATE TRIGGER y AFTER UPDATE ON item FOR EACH ROW BEGIN INSERT INTO audit (note) VALUES ('second'); END;
    CREATE TRIGGER z AFTER UPDATE ON item FOR EACH ROW PRECEDES y INSERT INTO audit (note) VALUES ('it\\'s')`
}
const TAKE = 'UPDATE item SET stock = stock - 1'

/** The URL of a user with the documented privileges. */
async function asApplication({ sql, url, dialect }: AtDatabase): Promise<string> {
  if (dialect === 'mysql') return url
  const role = `user_${new URL(url).pathname.slice(1)}`
  await sql(
    `CREATE ROLE ${role} LOGIN; GRANT SELECT, INSERT, UPDATE, DELETE ON item, audit, undo_log TO ${role}; GRANT USAGE ON audit_id_seq TO ${role}`
  )
  return url.replace('postgres@', `${role}@`)
}

atTest('triggers of the application are refused, until they are adapted on request', async (t, database) => {
  await database.migrate(TABLES + TRIGGERS[database.dialect])
  const url = await asApplication(database)
  const { rollBack, commit, pool } = await database.service({ url })
  const check = async (...tables: string[]) => (await runCommand(['at-check', url, ...tables])).join('\n')
  await t.throwsAsync(
    commit(() => pool.query(TAKE)),
    { ...CANNOT_UNDO, message: /--adapt-triggers/ }
  )
  t.regex(await check(), /^ready .*audit.*\nNOT READY .*item.*--adapt-triggers.*\n1 of 2.*\nexit 1$/)
  const owner = database.pool(1)
  for (const sql of await atSql(owner, undefined, { adaptTriggers: true })) await owner.query(sql)
  t.deepEqual(await atSql(owner, undefined, { adaptTriggers: true, changedOnly: true }), [])
  t.regex(await check('item'), /^ready .*item.*\n1 of 1.*$/)

  const before = await database.dump()
  t.deepEqual([await rollBack(() => pool.query(TAKE)), await database.dump()], ['rolledBack', before])
  await commit(() => pool.query(TAKE))
  t.deepEqual(await database.sql('SELECT edits FROM item'), [{ edits: 1 }])
  t.deepEqual(await database.sql('SELECT note FROM audit ORDER BY id'), [{ note: "it's" }, { note: 'second' }])
  if (database.dialect === 'mysql') return
  await database.sql(`REVOKE ALL ON undo_log FROM ${new URL(url).username}`)
  await pool.query(`SET seata.undoing = on; ${TAKE}`)
  t.deepEqual(await database.sql('SELECT edits FROM item'), [{ edits: 2 }], 'other users cannot turn the triggers off')
})

atTest('a unique index on NOT NULL columns serves as the key', async (t, { migrate, service, dump }) => {
  await migrate(`CREATE TABLE link (a INT NOT NULL, b INT NOT NULL, c INT UNIQUE); CREATE UNIQUE INDEX pair ON link (a, b);
    CREATE TABLE loose (a INT UNIQUE); INSERT INTO link VALUES (1, 1, NULL), (1, 2, NULL)`)
  const { rollBack, commit, pool } = await service()
  const before = await dump()
  for (const sql of ['INSERT INTO link VALUES (2, 1, NULL)', 'UPDATE link SET a = 3', 'DELETE FROM link WHERE b = 2'])
    t.deepEqual([await rollBack(() => pool.query(sql)), await dump()], ['rolledBack', before])
  await t.throwsAsync(
    commit(() => pool.query('INSERT INTO loose VALUES (1)')),
    { ...CANNOT_UNDO, message: /no unique index/ }
  )
})

const CASCADES = `CREATE TABLE cart (id INT PRIMARY KEY, above INT, FOREIGN KEY (above) REFERENCES cart (id) ON DELETE CASCADE);
  CREATE TABLE line (id INT PRIMARY KEY, cart INT, CONSTRAINT of_cart FOREIGN KEY (cart) REFERENCES cart (id) ON DELETE CASCADE);
  CREATE TABLE remark (id INT PRIMARY KEY, line INT, at DATETIME ON UPDATE CURRENT_TIMESTAMP, FOREIGN KEY (line) REFERENCES line (id) ON DELETE SET NULL);
  INSERT INTO cart VALUES (1, NULL), (2, 1); INSERT INTO line VALUES (1, 2), (2, 2); INSERT INTO remark VALUES (1, 1, NULL)`
const DELETE = 'DELETE FROM cart WHERE id = 2'

atTest(
  'cascades of a delete are undone, and commit as the server would have made them',
  async (t, { migrate, service, dump, sql }) => {
    await migrate(CASCADES)
    const { rollBack, commit, pool } = await service()
    const before = await dump()
    t.is(await rollBack(() => pool.query(DELETE)), 'rolledBack')
    for (const [refused, message] of [
      ['DELETE FROM cart WHERE id = 1', /change those rows first/],
      ['DELETE FROM cart WHERE id IN (SELECT cart FROM line)', /uses itself/],
      ['DELETE IGNORE FROM cart WHERE id = 2', /DELETE IGNORE/]
    ] as const)
      await t.throwsAsync(
        commit(() => pool.query(refused)),
        { ...CANNOT_UNDO, message }
      )
    t.is(await dump(), before)
    await commit(() => pool.query(DELETE))
    t.deepEqual(await sql('SELECT * FROM line; SELECT * FROM remark'), [[], [{ id: 1, line: null, at: null }]])
  },
  'mysql'
)

atTest(
  'the trigger of a cascade that was dropped deletes nothing, and disturbs no plain delete',
  async (t, { migrate, service, sql }) => {
    await migrate(CASCADES)
    const { commit, pool } = await service()
    await sql('ALTER TABLE line DROP FOREIGN KEY of_cart')
    await t.throwsAsync(
      commit(() => pool.query(DELETE)),
      { ...CANNOT_UNDO, message: /outdated/ }
    )
    await pool.query('DELETE FROM cart WHERE id IN (SELECT cart FROM line)')
    t.is((await sql('SELECT * FROM line')).length, 2)
    await sql('DROP TABLE remark, line; DELETE FROM cart')
  },
  'mysql'
)

atTest('a column is added under load without one refusal', async (t, database) => {
  const add = 'ALTER TABLE item ADD note INT'
  await database.migrate(TABLES)
  const owner = database.pool(1)
  // As on the database of a developer.
  await owner.query(add)
  const triggers = await atSql(owner, ['item'], { changedOnly: true })
  await owner.query('ALTER TABLE item DROP note')
  const { rollBack, pool } = await database.service()
  const results: unknown[] = []
  let isLoaded = true
  const load = [2, 3].map(async (id) => {
    while (isLoaded)
      results.push(await rollBack(() => pool.query(`INSERT INTO item (id) VALUES (${id})`)).catch(String))
  })
  const progress = (count = results.length) => eventually(() => results.length > count + 4, 'transactions')
  await progress()
  for (const sql of database.dialect === 'mysql'
    ? ['LOCK TABLES item WRITE', add, ...triggers, 'UNLOCK TABLES']
    : [add])
    await owner.query(sql)
  await progress()
  isLoaded = false
  await Promise.all(load)
  t.deepEqual([...new Set(results)], ['rolledBack'])
})

atTest(
  'a dump of the schema alone, or a seed that empties all tables, needs no migration',
  async (t, { migrate, service, sql, dialect }) => {
    await migrate(TABLES)
    const running = await service()
    const undo = ({ rollBack, pool }: typeof running) => rollBack(() => pool.query(TAKE))
    await undo(running)
    await sql(
      dialect === 'mysql'
        ? 'TRUNCATE undo_log; TRUNCATE seata_installation'
        : 'TRUNCATE seata.undo_log, seata.installation'
    )
    t.deepEqual([await undo(running), await undo(await service())], ['rolledBack', 'rolledBack'])
  }
)

atTest(
  'a trigger of the application sees the children of a deleted row, also if it is newer than ours',
  async (t, database) => {
    const count =
      'CREATE TRIGGER seata_tally BEFORE DELETE ON cart FOR EACH ROW IF @seata_undoing IS NULL THEN INSERT INTO audit (note) SELECT COUNT(*) FROM line; END IF'
    await database.migrate(`${TABLES} ${CASCADES}; ${count}`)
    await database.sql(`DROP TRIGGER seata_tally; ${count}`)
    const { commit, pool, plain } = await database.service()
    const remove = () => commit(() => pool.query(DELETE))
    await t.throwsAsync(remove, { ...CANNOT_UNDO, message: /at-sql again/ })

    for (const sql of await atSql(plain, ['cart'], { changedOnly: true })) await plain.query(sql)
    t.deepEqual(await atSql(plain, undefined, { changedOnly: true }), [])
    await remove()
    t.deepEqual(await database.sql('SELECT note FROM audit'), [{ note: '2' }])
  },
  'mysql'
)

atTest(
  'triggers from before a table got its primary key do not record its changes a second time',
  async (t, database) => {
    await database.migrate('CREATE TABLE link (a INT NOT NULL UNIQUE); INSERT INTO link VALUES (1)')
    await database.sql('ALTER TABLE link ADD PRIMARY KEY (a)')
    const owner = database.pool(1)
    // As if the SQL was made from a new database.
    for (const sql of await atSql(owner)) if (!sql.startsWith('DROP')) await owner.query(sql)
    const { rollBack, pool } = await database.service()
    t.is(await rollBack(() => pool.query('DELETE FROM link')), 'rolledBack')
    t.deepEqual(await database.sql('SELECT a FROM link'), [{ a: 1 }])
  },
  'mysql'
)

atTest(
  'at-check does not take a table for ready because another schema has one of its name',
  async (t, { migrate, url }) => {
    await migrate(`${TABLES} CREATE SCHEMA archive; CREATE TABLE archive.item (id INT PRIMARY KEY)`, ['archive.item'])
    t.regex((await runCommand(['at-check', url, 'item'])).join('\n'), /NOT READY +public\.item.*exit 1$/s)
  },
  'postgres'
)

atTest(
  'changedOnly repairs a trigger that was turned off and on again',
  async (t, database) => {
    await database.migrate(TABLES)
    await database.sql('ALTER TABLE item DISABLE TRIGGER ALL; ALTER TABLE item ENABLE TRIGGER ALL')
    t.deepEqual(await atSql(database.pool(1), undefined, { changedOnly: true }), ["CALL seata.watch('public.item')"])
  },
  'postgres'
)

atTest(
  'a table without a primary key is rolled back although one of its unique indexes is invisible',
  async (t, database) => {
    await database.migrate(
      'CREATE TABLE link (z INT NOT NULL UNIQUE, a INT NOT NULL UNIQUE, n INT); INSERT INTO link VALUES (1, 2, 3)'
    )
    const { rollBack, pool } = await database.service()
    const update = () => pool.query('UPDATE link SET n = 4')
    const hide = () => database.sql('ALTER TABLE link ALTER INDEX a /*!80000 INVISIBLE */ /*M! IGNORED */')
    t.is(await rollBack(() => update().then(hide)), 'rolledBack')
    t.is(await rollBack(update), 'rolledBack')
    t.deepEqual(await database.sql('SELECT n FROM link'), [{ n: 3 }])
  },
  'mysql'
)

atTest(
  'the migration covers a new partitioned table to which a migrated table was attached',
  async (t, database) => {
    await database.migrate(TABLES)
    await database.sql(`ALTER TABLE item RENAME TO old_item; CREATE TABLE item (LIKE old_item INCLUDING ALL) PARTITION BY RANGE (id);
      ALTER TABLE item ATTACH PARTITION old_item FOR VALUES FROM (0) TO (10); CREATE TABLE new_item PARTITION OF item DEFAULT;
      INSERT INTO item VALUES (11, 10, 0)`)
    const owner = database.pool(1)
    for (const sql of await atSql(owner, undefined, { changedOnly: true })) await owner.query(sql)
    const { rollBack, pool } = await database.service()
    t.is(await rollBack(() => pool.query(TAKE)), 'rolledBack')
    t.deepEqual(await database.sql('SELECT stock FROM item'), [{ stock: 10 }, { stock: 10 }])
  },
  'postgres'
)
