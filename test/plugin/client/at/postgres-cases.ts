// Automatic rollback on PostgreSQL: what it restores exactly, what it refuses beforehand, and what stops it.

import pg from 'pg'
import { atSql } from '../../../../plugin/client/at/migration.ts'
import type { SeataError } from '../../../../plugin/client/common/errors.ts'
import { runCommand } from '../../../support/command.ts'
import { runSql } from '../../../support/databases.ts'
import { startClient } from '../../../support/node-client.ts'
import { type AtDatabase, atTest, serviceOf } from './harness.ts'

const pgTest: typeof atTest = (title, run) => atTest(title, run, 'postgres')

const FAMILY = `CREATE TABLE parent (id int PRIMARY KEY, code text UNIQUE, total int DEFAULT 0);
  CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent ON DELETE CASCADE ON UPDATE CASCADE);
  CREATE TABLE friend (id int PRIMARY KEY, code text REFERENCES parent (code) ON DELETE SET NULL ON UPDATE CASCADE);
  INSERT INTO parent VALUES (1, 'a'), (2, 'b'); INSERT INTO child VALUES (10, 1), (11, 1), (20, 2); INSERT INTO friend VALUES (1, 'a');`
const TOUCHED = `ALTER TABLE parent ADD updated_at timestamptz;
  CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.updated_at = clock_timestamp(); RETURN NEW; END $$;
  CREATE TRIGGER touch BEFORE INSERT OR UPDATE ON parent FOR EACH ROW EXECUTE FUNCTION touch();`
const SAME =
  'CREATE TRIGGER same BEFORE UPDATE ON child FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();'

/** A user that may read and write all tables, and nothing more. */
async function asApplication({ sql, url }: AtDatabase): Promise<{ url: string; role: string }> {
  const role = `app_${new URL(url).pathname.slice(1)}`
  await sql(
    `CREATE ROLE ${role} LOGIN; GRANT ALL ON ALL TABLES IN SCHEMA public TO ${role}; GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO ${role}`
  )
  return { url: url.replace('postgres@', `${role}@`), role }
}

/** The schema, and the branches. Each text is one local transaction. */
const RESTORED: Record<string, [schema: string, ...branches: string[]]> = {
  'cascades of deletes and of changed keys': [
    FAMILY,
    "UPDATE parent SET id = id + 5, code = code || 'x'",
    'DELETE FROM parent'
  ],
  'a changed key whose row is referred to by another column': [FAMILY, 'UPDATE parent SET id = 7 WHERE id = 1'],
  'a row that is deleted and inserted again': [
    FAMILY,
    "DELETE FROM parent WHERE id = 1; INSERT INTO parent VALUES (1, 'z')"
  ],
  'swapped unique values beside a cascade': [
    FAMILY,
    "UPDATE parent SET code = 't' WHERE id = 1; UPDATE parent SET code = 'a' WHERE id = 2; UPDATE parent SET code = 'b' WHERE id = 1"
  ],
  'shifted unique values that cascade': [
    `CREATE TABLE seat (id int PRIMARY KEY, place int UNIQUE); CREATE TABLE guest (id int PRIMARY KEY, place int REFERENCES seat (place) ON UPDATE CASCADE);
     INSERT INTO seat SELECT n, n FROM generate_series(1, 4) n; INSERT INTO guest SELECT n, n FROM generate_series(1, 4) n`,
    'UPDATE seat SET place = place - 1'
  ],
  'upserts, MERGE, joins, writing CTEs, functions and procedures': [
    `${FAMILY} CREATE FUNCTION f() RETURNS void LANGUAGE sql AS 'UPDATE parent SET total = total + 1';
     CREATE PROCEDURE p() LANGUAGE sql AS 'DELETE FROM friend'`,
    "INSERT INTO parent VALUES (1, 'a'), (3, 'c') ON CONFLICT (id) DO UPDATE SET total = 9",
    'MERGE INTO child USING parent ON child.id = parent.id WHEN NOT MATCHED THEN INSERT VALUES (parent.id, parent.id)',
    "WITH c AS (INSERT INTO child VALUES (40, 4)) INSERT INTO parent VALUES (4, 'd')",
    'UPDATE parent SET total = child.id FROM child WHERE child.parent = parent.id',
    'SELECT f(); CALL p()'
  ],
  'rows that refer to each other': [
    'CREATE TABLE ring (id int PRIMARY KEY, next int NOT NULL REFERENCES ring); INSERT INTO ring VALUES (1, 2), (2, 1)',
    'DELETE FROM ring'
  ],
  'a deferrable primary key': [
    'CREATE TABLE line (id int PRIMARY KEY DEFERRABLE, v text); INSERT INTO line SELECT n, n FROM generate_series(1, 5) n',
    'UPDATE line SET id = id + 1'
  ],
  'moves between partitions with different orders of columns': [
    `CREATE TABLE sale (id int, region text, v text, PRIMARY KEY (id, region)) PARTITION BY LIST (region);
     CREATE TABLE north PARTITION OF sale FOR VALUES IN ('n'); CREATE TABLE south (v text, region text NOT NULL, id int NOT NULL);
     ALTER TABLE sale ATTACH PARTITION south FOR VALUES IN ('s'); INSERT INTO sale VALUES (1, 'n', 'x'), (2, 's', 'y')`,
    "UPDATE sale SET region = CASE region WHEN 'n' THEN 's' ELSE 'n' END",
    "UPDATE south SET v = 'z'"
  ],
  'tables that inherit': [
    `CREATE TABLE base (id int PRIMARY KEY, v int); CREATE TABLE heir (more int, PRIMARY KEY (id)) INHERITS (base);
     INSERT INTO base VALUES (1, 1); INSERT INTO heir VALUES (1, 2, 3)`,
    'UPDATE base SET v = 0',
    'DELETE FROM base'
  ],
  'generated and identity columns': [
    `CREATE TABLE made (id int PRIMARY KEY, n int GENERATED ALWAYS AS IDENTITY, v int, twice int GENERATED ALWAYS AS (2 * v) STORED);
     CREATE TABLE counted (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY);
     INSERT INTO made (id, v) VALUES (1, 1), (2, 2); INSERT INTO counted DEFAULT VALUES`,
    'UPDATE made SET v = 5; UPDATE counted SET id = DEFAULT',
    'UPDATE made SET n = DEFAULT WHERE id = 1; DELETE FROM made WHERE id = 2'
  ],
  'names that need quotes': [
    `CREATE TABLE "Odd ""t"" ?;" ("__proto__" text PRIMARY KEY, "a ?$1" int, "1" int, target int, list int, gone int); ALTER TABLE "Odd ""t"" ?;" DROP gone;
     INSERT INTO "Odd ""t"" ?;" VALUES ('k', 1, 2, 3, 4)`,
    'UPDATE "Odd ""t"" ?;" SET "a ?$1" = 5, "1" = NULL',
    'DELETE FROM "Odd ""t"" ?;"'
  ],
  'triggers of the user, also nested and deferred ones': [
    `${FAMILY} ${TOUCHED} CREATE TABLE audit (id serial PRIMARY KEY, what text);
     CREATE FUNCTION count_up() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN UPDATE parent SET total = total + 1; RETURN NULL; END $$;
     CREATE TRIGGER a_count AFTER UPDATE OF code ON parent FOR EACH ROW EXECUTE FUNCTION count_up();
     CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO audit (what) VALUES (TG_OP); RETURN NULL; END $$;
     CREATE CONSTRAINT TRIGGER note AFTER INSERT OR DELETE ON child INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note()`,
    "UPDATE parent SET code = code || 'x'",
    'UPDATE parent SET total = 50',
    'DELETE FROM parent WHERE id = 1'
  ],
  'rows that satisfy a constraint that is NOT VALID': [
    `${FAMILY} ALTER TABLE child ADD CHECK (id > 10) NOT VALID`,
    'DELETE FROM child WHERE id = 20'
  ],
  'extension types, and partial, expression and exclusion indexes': [
    `CREATE EXTENSION citext; CREATE EXTENSION hstore;
     CREATE TABLE room (name citext PRIMARY KEY, tags hstore, during int4range, mail text, main bool, EXCLUDE USING gist (during WITH &&));
     CREATE UNIQUE INDEX ON room (lower(mail)); CREATE UNIQUE INDEX ON room ((true)) WHERE main;
     INSERT INTO room VALUES ('a', 'k=>NULL', '[1,3)', 'A', true), ('b', '"x y"=>"\\""', '[3,5)', 'B', false)`,
    "UPDATE room SET main = false, mail = 'c', during = '[7,9)' WHERE main; UPDATE room SET main = true, mail = 'a', during = '[1,4)' WHERE name = 'B'",
    "UPDATE room SET name = upper(name), tags = tags || 'n=>1'"
  ],
  'writes through views with triggers and rules': [
    `${FAMILY} CREATE VIEW ruled AS SELECT id FROM parent; CREATE RULE r AS ON DELETE TO ruled DO INSTEAD UPDATE parent SET total = -1 WHERE id = OLD.id;
     CREATE FUNCTION adopt() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO child VALUES (NEW.id, 1); RETURN NEW; END $$;
     CREATE TRIGGER adopt INSTEAD OF INSERT ON ruled FOR EACH ROW EXECUTE FUNCTION adopt()`,
    'DELETE FROM ruled; INSERT INTO ruled VALUES (77)'
  ],
  'a name of a table as a value, under another search path': [
    `CREATE SCHEMA tenant; GRANT USAGE ON SCHEMA tenant TO PUBLIC; CREATE TABLE tenant.job (id int); CREATE TABLE job (id int PRIMARY KEY, target regclass);
     INSERT INTO job VALUES (1, 'tenant.job')`,
    'SET LOCAL search_path = tenant; UPDATE public.job SET id = 2'
  ],
  'a session with other formats': [
    `CREATE TABLE v (id int PRIMARY KEY, d date, z timestamptz, i interval, f float8, b bytea);
     INSERT INTO v VALUES (1, '2024-02-03', now(), '-1 day +2 hours', 0.1 + 0.2::float8, '\\x005c')`,
    "SET LOCAL DateStyle = 'SQL, DMY'; SET LOCAL TimeZone = 'Asia/Kolkata'; SET LOCAL IntervalStyle = sql_standard; SET LOCAL extra_float_digits = -3; SET LOCAL bytea_output = escape; DELETE FROM v"
  ]
}

for (const [title, [schema, ...branches]] of Object.entries(RESTORED)) {
  pgTest(`restores ${title}`, async (t, database) => {
    await database.migrate(schema)
    const { url, role } = await asApplication(database)
    if (schema.includes('TRIGGER')) await database.sql(`GRANT SET ON PARAMETER session_replication_role TO ${role}`)
    const service = await database.service({ url })
    const before = await database.dump()
    const result = await service.rollBack(() =>
      service.onConnection(async (connection) => {
        for (const branch of branches)
          for (const sql of ['BEGIN', ...branch.split('; '), 'COMMIT']) await connection.query(sql)
        t.not(await database.dump(), before)
      })
    )
    t.is(result, 'rolledBack', JSON.stringify(service.lines.map(({ fields }) => String(fields?.err))))
    t.is(await database.dump(), before)
  })
}

/** What happens after the start of the service, the statement, and the reason. */
const REFUSED: Record<string, [migration: string, statement: string, reason: RegExp]> = {
  TRUNCATE: ['', 'TRUNCATE child', /child.*TRUNCATE/],
  DDL: ['', 'ALTER TABLE child DROP parent', /TRUNCATE, DDL/],
  'DROP TABLE': ['', 'DROP TABLE friend', /TRUNCATE, DDL/],
  'a new table': [
    'CREATE TABLE fresh (id int PRIMARY KEY); GRANT ALL ON fresh TO PUBLIC',
    'INSERT INTO fresh VALUES (1)',
    /fresh.*at-sql/
  ],
  'a cascade to a table without a key': [
    'CREATE TABLE tag (parent int REFERENCES parent ON DELETE CASCADE); INSERT INTO tag VALUES (1)',
    'DELETE FROM parent',
    /tag.*no primary key/
  ],
  'a disabled trigger': [
    'ALTER TABLE child DISABLE TRIGGER seata_capture',
    'DELETE FROM child',
    /child.*seata_capture/
  ],
  'a large object': ['', "SELECT lo_from_bytea(0, 'x')", /pg_largeobject/],
  'triggers without the right to turn them off': [TOUCHED, 'UPDATE parent SET total = 1', /parent.*GRANT SET/],
  'a trigger that cannot be turned off': [
    `${TOUCHED} ALTER TABLE parent ENABLE ALWAYS TRIGGER touch`,
    'UPDATE parent SET total = 1',
    /parent.*ALWAYS/
  ],
  'a constraint that old rows violate': [
    'ALTER TABLE child ADD CHECK (id > 100) NOT VALID',
    'DELETE FROM child',
    /child.*child_id_check/
  ],
  'row-level security': [
    'ALTER TABLE child ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY; CREATE POLICY p ON child USING (id < 20)',
    'DELETE FROM child',
    /child.*row-level/
  ],
  'a missing privilege': ['REVOKE INSERT ON child FROM ROLE', 'DELETE FROM child', /child.*lacks/],
  'a deleted large object': [
    'SELECT lo_create(7); ALTER LARGE OBJECT 7 OWNER TO ROLE',
    'SELECT lo_unlink(7)',
    /pg_largeobject 7/
  ],
  'a new index': ['GRANT CREATE ON SCHEMA public TO ROLE', 'CREATE INDEX ON child (parent)', /child.*DDL/],
  'a grant': ['', 'GRANT SELECT ON child TO PUBLIC', /DDL/],
  'a row that has outlived a constraint on the time': [
    `ALTER TABLE child ADD due timestamptz CHECK (due >= now()); UPDATE child SET due = now()`,
    'DELETE FROM child',
    /child.*child_due_check/
  ],
  'an insert whose undo would fire a statement trigger of a child table': [
    `CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN UPDATE friend SET id = id + 1; RETURN NULL; END $$;
     CREATE TRIGGER note AFTER DELETE ON child EXECUTE FUNCTION note()`,
    'INSERT INTO parent VALUES (3)',
    /parent.*friend/
  ],
  'a new identity of a row with children': [
    'ALTER TABLE parent ADD n int GENERATED ALWAYS AS IDENTITY',
    'UPDATE parent SET n = DEFAULT',
    /cascade/
  ],
  'a partition beside one with a trigger': [
    `CREATE TABLE sale (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE one PARTITION OF sale FOR VALUES IN (1); CREATE TABLE two PARTITION OF sale DEFAULT;
     GRANT ALL ON sale, one TO ROLE; ${SAME.replace('child', 'two')}`,
    'INSERT INTO one VALUES (1)',
    /sale.*GRANT SET/
  ],
  'a function that writes during the commit': [
    "CREATE FUNCTION f() RETURNS int LANGUAGE sql AS 'DELETE FROM child RETURNING 1'",
    'UPDATE parent SET total = 1; DECLARE late CURSOR WITH HOLD FOR SELECT f()',
    /child.*COMMIT/
  ],
  'a reset setting': ['', 'RESET ALL; DELETE FROM child', /seata.capture was reset/],
  'SET CONSTRAINTS ALL IMMEDIATE': ['', 'SET CONSTRAINTS ALL IMMEDIATE; DELETE FROM child', /child.*SET CONSTRAINTS/]
}

for (const [title, [migration, statement, message]] of Object.entries(REFUSED)) {
  pgTest(`refuses ${title}`, async (t, database) => {
    await database.migrate(FAMILY)
    const { url, role } = await asApplication(database)
    await database.sql(`ALTER TABLE child OWNER TO ${role}; ALTER TABLE friend OWNER TO ${role}`)
    const service = await database.service({ url })
    await database.sql(migration.replaceAll('ROLE', role))
    if (migration.includes('PARTITION')) await database.migrate()
    const before = await database.dump()
    const error = await t.throwsAsync<SeataError>(
      service.commit(() => service.pool.query(statement)),
      { code: 'SEATA_CANNOT_UNDO', message }
    )
    t.regex(error.xid!, /^127/)
    t.is(await database.dump(), before)
  })
}

/** The branch, and what somebody else does before its rollback. */
const STOPPED: Record<string, [branch: string, other: string]> = {
  'a new child of an inserted row': ["INSERT INTO parent VALUES (3, 'c')", 'INSERT INTO child VALUES (30, 3)'],
  'a deleted parent of a deleted row': ['DELETE FROM child WHERE id = 20', 'DELETE FROM parent WHERE id = 2'],
  'a unique value that was taken': ["UPDATE parent SET code = 'x' WHERE id = 2", "INSERT INTO parent VALUES (3, 'b')"],
  'a new child in a table without our trigger': [
    "INSERT INTO parent VALUES (3, 'c')",
    'CREATE TABLE tag (parent int REFERENCES parent ON DELETE CASCADE); INSERT INTO tag VALUES (3)'
  ],
  'a key of another type': ['INSERT INTO child VALUES (30, 1)', 'ALTER TABLE child ALTER id TYPE numeric(9, 2)'],
  'a dropped column': ['UPDATE parent SET total = 1', 'ALTER TABLE parent DROP total']
}

for (const [title, [branch, other]] of Object.entries(STOPPED))
  for (const hasTriggers of [false, true])
    pgTest(`${title} stops the rollback${hasTriggers ? ', also with triggers off' : ''}`, async (t, database) => {
      await database.migrate(FAMILY + (hasTriggers ? TOUCHED + SAME : ''))
      const service = await database.service()
      let left = ''
      const result = await service.rollBack(async () => {
        await service.pool.query(branch)
        await database.sql(other)
        left = await database.dump()
      })
      t.is(result, 'needsOperator')
      t.is(await database.dump(), left)
    })

pgTest('a column or a constraint that was added meanwhile does not stop the rollback', async (t, database) => {
  await database.migrate(FAMILY)
  const service = await database.service()
  const before = await database.dump()
  const result = await service.rollBack(async () => {
    await service.pool.query(
      "UPDATE parent SET total = 5; DELETE FROM parent WHERE id = 1; INSERT INTO parent VALUES (3, 'c')"
    )
    await database.sql('ALTER TABLE parent ADD added int NOT NULL DEFAULT 7, ADD CHECK (id > 0) NOT VALID')
  })
  t.is(result, 'rolledBack')
  await database.sql('ALTER TABLE parent DROP added')
  t.is(await database.dump(), before)
})

pgTest(
  'tables that cannot be undone are logged, at the start and after later changes of the schema',
  async (t, database) => {
    await database.migrate(FAMILY)
    const service = await database.service()
    await database.sql('ALTER TABLE child DROP CONSTRAINT child_pkey; CREATE TABLE fresh (id int PRIMARY KEY)')
    await service.pools.maintain()
    await service.pools.maintain()
    const warnings = service.lines.filter(({ level }) => level === 'warn').map(({ fields }) => String(fields?.tables))
    t.regex(
      warnings.join('|'),
      /^public.child: .*primary key.*public.fresh: its trigger seata_capture is missing[^|]*$/
    )
    t.regex(JSON.stringify((await database.service()).lines), /public.child: .*primary key/)
  }
)

pgTest(
  'a COMMIT after a caught error is an error, and one that gets past the wrapper is refused',
  async (t, database) => {
    await database.migrate(FAMILY)
    const service = await database.service({ size: 1 })
    const before = await database.dump()
    let raw!: pg.PoolClient
    service.plain.on('acquire', (client: pg.PoolClient) => (raw = client))
    const committing = service.commit(() =>
      service.onConnection(async (connection) => {
        for (const sql of ['BEGIN', 'DELETE FROM child', 'SELECT 1 / 0']) await connection.query(sql).catch(() => {})
        await t.throwsAsync(connection.query('COMMIT'), { code: 'SEATA_LOCAL_TRANSACTION_LOST' })
        for (const sql of ['BEGIN', 'DELETE FROM child']) await connection.query(sql)
        await t.throwsAsync(raw.query('COMMIT'), { message: /child.*a COMMIT/ })
        await connection.query('ROLLBACK')
      })
    )
    await t.throwsAsync(committing, { code: 'SEATA_ROLLED_BACK' })
    t.is(await database.dump(), before)
  }
)

pgTest('a write takes 4 round trips, also outside a global transaction', async (t, database) => {
  await database.migrate(FAMILY)
  const service = await database.service({ size: 1 })
  let trips = 0
  service.plain.once('connect', (client: any) => client.connection.on('readyForQuery', () => trips++))
  const write = () => service.pool.query('UPDATE parent SET total = $1 WHERE id = 1 RETURNING code', [trips])
  await write()
  trips = 0
  await write()
  t.is(trips, 4)
  await service.commit(async () => t.like(await write(), { command: 'UPDATE', rowCount: 1, rows: [{ code: 'a' }] }))
  t.is(trips, 8)
})

pgTest('the pool is a pg.Pool, and its callbacks stay in their transactions', async (t, database) => {
  await database.migrate(FAMILY)
  const service = await database.service({ size: 1 })
  const { pool, api } = service
  t.true(pool instanceof pg.Pool && pool.on('remove', () => {}) === pool)
  const insert = (id: number) =>
    new Promise<void>((resolve, reject) => {
      const xid = api.current()?.xid
      pool.connect((_: unknown, client: any, release: () => void) =>
        client.query({ text: 'SELECT $1::int AS id' }, [id], (_: unknown, { rows }: any) => {
          release()
          pool.query('INSERT INTO parent VALUES ($1)', [rows[0].id], (error: unknown) =>
            error || api.current()?.xid !== xid ? reject(error) : resolve()
          )
        })
      )
    })
  const ids = Array.from({ length: 20 }, (_, i) => 100 + i)
  await Promise.all(ids.map((id) => (id % 2 ? insert(id) : service.rollBack(() => insert(id)))))
  const kept = await database.sql('SELECT id FROM parent WHERE id >= 100 ORDER BY id')
  t.deepEqual(
    kept.map(({ id }) => id),
    ids.filter((id) => id % 2)
  )
})

pgTest('a submitted query needs an explicit local transaction', async (t, database) => {
  await database.migrate(FAMILY)
  const service = await database.service()
  const before = await database.dump()
  await service.rollBack(() =>
    service.onConnection(async (connection) => {
      const submit = () => connection.query(new pg.Query('DELETE FROM child'))
      t.throws(submit, { code: 'SEATA_STATEMENT_UNSUPPORTED' })
      await connection.query('BEGIN')
      await new Promise((resolve) => submit().on('end', resolve))
      await connection.query('COMMIT')
      t.not(await database.dump(), before)
    })
  )
  t.is(await database.dump(), before)
})

pgTest('a connection that breaks at the local commit makes the transaction rollback-only', async (t, database) => {
  await database.migrate(FAMILY)
  const service = await database.service()
  const { resources } = service
  const register = resources.register.bind(resources)
  resources.register = async (branch) => {
    await runSql(
      database.url,
      "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE state = 'idle in transaction'"
    )
    return register(branch)
  }
  const caught = () => service.pool.query('DELETE FROM child').catch(() => {})
  await t.throwsAsync(service.commit(caught), { code: 'SEATA_ROLLED_BACK' })
})

pgTest('100,000 rows are refused, and the most that are allowed are undone', async (t, database) => {
  await database.migrate(
    'CREATE TABLE big (id int PRIMARY KEY, v int); INSERT INTO big SELECT n, n FROM generate_series(1, 100000) n'
  )
  const service = await database.service()
  await t.throwsAsync(
    service.commit(() => service.pool.query('UPDATE big SET v = 0')),
    { message: /big.*maxRows/ }
  )
  t.is(await service.rollBack(() => service.pool.query('UPDATE big SET v = 0 WHERE id <= 10000')), 'rolledBack')
  t.deepEqual(await database.sql('SELECT id FROM big WHERE v <> id'), [])
})

pgTest('thousands of shifted unique values are undone without a statement for each', async (t, database) => {
  await database.migrate(
    'CREATE TABLE seat (id int PRIMARY KEY, place int UNIQUE); INSERT INTO seat SELECT n, n FROM generate_series(1, 2000) n'
  )
  const service = await database.service()
  let trips = 0
  service.plain.on('connect', (client: any) => client.connection.on('readyForQuery', () => trips++))
  t.is(await service.rollBack(() => service.pool.query('UPDATE seat SET place = place - 1')), 'rolledBack')
  t.deepEqual(await database.sql('SELECT id FROM seat WHERE place <> id'), [])
  t.true(trips < 100, `${trips} round trips`)
})

pgTest('at-sql prints a script for chosen tables, and one that removes it', async (t, database) => {
  await database.sql(FAMILY)
  const run = async (...words: string[]) => (await runCommand(['at-sql', ...words])).join('\n')
  await database.sql(await run(database.url, 'child'))
  const service = await database.service()
  t.is(await service.rollBack(() => service.pool.query('DELETE FROM child')), 'rolledBack')
  await t.throwsAsync(
    service.commit(() => service.pool.query('DELETE FROM friend')),
    { message: /friend.*at-sql/ }
  )
  await database.sql(await run(database.url, '--remove'))
  t.deepEqual(await database.sql("SELECT FROM pg_trigger WHERE tgname = 'seata_capture'"), [])
  await t.throwsAsync(run(database.url, 'chlid'), { message: /chlid must be a table/ })
  await t.throwsAsync(run('shop'), { message: /must begin with postgres/ })
  await t.throwsAsync(run(`${database.url}-missing`), { message: /database .* does not exist/ })
})

pgTest('a table with triggers is undone although its parent may only be read', async (t, database) => {
  await database.migrate(FAMILY + SAME)
  const { url, role } = await asApplication(database)
  await database.sql(
    `GRANT SET ON PARAMETER session_replication_role TO ${role}; REVOKE INSERT, UPDATE, DELETE ON parent FROM ${role}`
  )
  const service = await database.service({ url })
  const before = await database.dump()
  const remove = () => service.pool.query('DELETE FROM child')
  t.is(await service.rollBack(remove), 'rolledBack')
  await database.sql(`REVOKE SELECT ON parent FROM ${role}`)
  await t.throwsAsync(service.commit(remove), { code: 'SEATA_CANNOT_UNDO', message: /child.*denied.*parent/ })
  t.is(await service.rollBack(() => service.pool.query('UPDATE child SET id = id + 100')), 'rolledBack')
  t.is(await database.dump(), before)
})

pgTest('a role of the pool does not hide rows from the rollback', async (t, database) => {
  await database.migrate(`${FAMILY} ALTER TABLE child ENABLE ROW LEVEL SECURITY;
    CREATE POLICY tenant ON child USING (parent::text = current_setting('app.tenant', true))`)
  const { role } = await asApplication(database)
  const service = await database.service({ url: `${database.url}?options=-c role=${role}` })
  const before = await database.dump()
  const insert = () => service.pool.query("SET LOCAL app.tenant = '1'; INSERT INTO child VALUES (12, 1)")
  t.is(await service.rollBack(insert), 'rolledBack')
  t.is(await database.dump(), before)
})

pgTest('a service with an undo_log in another schema does not answer "rolled back"', async (t, database) => {
  await database.migrate(FAMILY)
  await database.sql('CREATE SCHEMA other; CREATE TABLE other.undo_log (LIKE undo_log INCLUDING ALL)')
  const first = await database.service()
  const second = await database.service({ url: `${database.url}?options=-c search_path=other` })
  first.resources.register = (branch) => second.resources.register(branch)
  const xid = await first.transactions.requests.begin('elsewhere', 600_000)
  await first.api.join(xid, () => first.pool.query('DELETE FROM child'))
  t.like(await first.transactions.requests.rollback(xid), { settled: false })
})

pgTest('serializable transactions on different rows do not fail each other', async (t, database) => {
  await database.migrate(FAMILY)
  const service = await database.service()
  // Each has read its changes, and not committed yet, when the next one writes.
  const { resources } = service
  const register = resources.register.bind(resources)
  const insert = (id: number) =>
    service.onConnection(async (connection) => {
      for (const sql of ['BEGIN ISOLATION LEVEL SERIALIZABLE', `INSERT INTO parent VALUES (${id})`, 'COMMIT'])
        await connection.query(sql)
    })
  let id = 3
  resources.register = async (branch) => {
    if (++id < 6) await insert(id)
    return register(branch)
  }
  await service.commit(() => insert(id))
  t.is((await database.sql('SELECT FROM parent')).length, 5)
})

for (const migration of ['ADD added int', 'DROP total, ADD added int'])
  pgTest(`a transaction whose snapshot is older than "${migration}" is refused`, async (t, database) => {
    await database.migrate(FAMILY)
    const service = await database.service()
    const committing = service.commit(() =>
      service.onConnection(async (connection) => {
        await connection.query('BEGIN ISOLATION LEVEL REPEATABLE READ')
        await connection.query('SELECT 1')
        await database.sql(`ALTER TABLE parent ${migration}`)
        await connection.query('UPDATE parent SET added = 1')
        await t.throwsAsync(connection.query('COMMIT'), { code: 'SEATA_CANNOT_UNDO', message: /parent.*columns/ })
      })
    )
    await t.throwsAsync(committing, { code: 'SEATA_ROLLED_BACK' })
  })

pgTest('the migration is repeated without waiting for a transaction that writes', async (t, database) => {
  await database.migrate(FAMILY)
  const service = await database.service()
  const script = ["SET lock_timeout = '1ms'", ...(await atSql(service.plain))].join(';')
  const result = await service.rollBack(() =>
    service.onConnection(async (connection) => {
      for (const sql of ['BEGIN', 'DELETE FROM child']) await connection.query(sql)
      await database.sql(script).finally(() => connection.query('COMMIT'))
    })
  )
  t.is(result, 'rolledBack')
})

pgTest('the time limits and type parsers of the pool do not stop a rollback', async (t, database) => {
  await database.migrate(`CREATE FUNCTION slow() RETURNS bool LANGUAGE sql AS 'SELECT pg_sleep(0.6) IS NOT NULL';
    CREATE TABLE item (id int PRIMARY KEY); INSERT INTO item SELECT generate_series(1, 10); ALTER TABLE item ADD CHECK (slow())`)
  const types = { getTypeParser: () => (text: string) => text }
  const limits = { statement_timeout: 5_000, query_timeout: 5_000 }
  const plain = new pg.Pool({ connectionString: database.url, types, ...limits })
  t.teardown(() => plain.end())
  const client = await startClient(t, database.port)
  const { pool, rollBack } = serviceOf(client, client.api.at(plain), plain)
  t.is(await rollBack(() => pool.query('DELETE FROM item')), 'rolledBack')
  t.is((await database.sql('SELECT FROM item')).length, 10)
})

pgTest('an inserted row that was deleted, or has left with its partition, is dirty', async (t, database) => {
  await database.migrate(`CREATE TABLE sale (id int PRIMARY KEY) PARTITION BY RANGE (id);
    CREATE TABLE early PARTITION OF sale FOR VALUES FROM (0) TO (10)`)
  const service = await database.service()
  const insertAnd = (id: number, other: string) =>
    service.rollBack(() => service.pool.query(`INSERT INTO sale VALUES (${id})`).then(() => database.sql(other)))
  t.is(await insertAnd(1, 'DELETE FROM sale'), 'needsOperator')
  t.is(await insertAnd(2, 'ALTER TABLE sale DETACH PARTITION early'), 'needsOperator')
})

pgTest('a connection takes part again after PREPARE TRANSACTION', async (t, database) => {
  await database.migrate(FAMILY)
  const service = await database.service({ size: 1 })
  await service.onConnection(async (connection) => {
    await connection.query('BEGIN')
    await connection.query("PREPARE TRANSACTION 'one'")
  })
  await database.sql("ROLLBACK PREPARED 'one'")
  t.is(await service.rollBack(() => service.pool.query('DELETE FROM child')), 'rolledBack')
})

// Later releases have to undo this text, so it is never changed.
pgTest('an undo log of format 1 is undone', async (t, database) => {
  await database.migrate(FAMILY)
  const service = await database.service({ resourceId: 'shop' })
  const before = await database.dump()
  const changes = `{"changes":[{"table":"public.child","statement":1,"before":{"id":"20","parent":"2"},"after":null},
    {"table":"public.friend","statement":2,"before":{"code":"a","id":"1"},"after":{"code":null,"id":"1"}}]}`
  const result = await service.rollBack(async (xid) => {
    const id = await service.resources.register({
      xid,
      branchType: 0,
      resourceId: 'shop',
      lockKeys: 'child:20;friend:1'
    })
    await database.sql(`DELETE FROM child WHERE id = 20; UPDATE friend SET code = NULL;
      INSERT INTO undo_log VALUES (1, ${id}, '${xid}', 'serializer=fastify-seata-1&compressorType=NONE', '${changes}', 0, now(), now())`)
  })
  t.is(result, 'rolledBack')
  t.is(await database.dump(), before)
})
