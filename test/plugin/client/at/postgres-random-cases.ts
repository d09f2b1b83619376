// Random statements over all kinds of columns: after the rollback, the tables are the same byte for byte. SEED and RUNS choose other runs.
import * as fc from 'fast-check'
import { atSql } from '../../../../plugin/client/at/migration.ts'
import { IS_LONG } from '../../../support/runs.ts'
import { type AtDatabase, atTest, type Service } from './harness.ts'

const text = fc.oneof(
  fc.string({ unit: 'binary', maxLength: 8 }).map((one) => one.replaceAll('\0', '')),
  fc.string({ unit: fc.constantFrom(...'"\\,()\' \n;{}'), maxLength: 6 }),
  fc.constantFrom('NULL', '')
)
const float = fc.double().map((n) => (Object.is(n, -0) ? '-0' : String(n)))
const hex = fc.uint8Array().map((bytes) => Buffer.from(bytes).toString('hex'))
const of = (...values: string[]) => fc.constantFrom(...values)
const time = fc
  .date({ min: new Date('0001-01-01'), max: new Date('9999-01-01'), noInvalidDate: true })
  .map((date) => date.toISOString().replace('Z', '123Z'))
const quoted = text.map((one) => `"${one.replace(/["\\]/g, '\\$&')}"`)

const TYPES: Record<string, fc.Arbitrary<string>> = {
  bool: of('t', 'f'),
  int2: of('-32768', '0'),
  int8: fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n).map(String),
  numeric: of('1.50', '1.5', 'NaN', 'Infinity', '1e-200', '123456789012345678901234567890.000'),
  'numeric(6, 2)': of('1.5', '-0.004'),
  float4: fc.float().map((n) => (Object.is(n, -0) ? '-0' : String(n))),
  float8: float,
  money: of('12.34', '-92233720368547758.08'),
  text,
  'varchar(20)': text,
  'char(20)': text,
  '"char"': of('a', '\\377', ''),
  name: text,
  bytea: hex.map((one) => `\\x${one}`),
  date: fc.oneof(time, of('infinity', '0044-03-15 BC')),
  timestamp: time,
  timestamptz: fc.oneof(time, of('-infinity')),
  time: of('24:00:00', '01:02:03.456789'),
  timetz: of('01:02:03+05:45', '23:00-12'),
  interval: of('1 year -2 days 00:00:00.000001', '24:00:00', '1 day', '-1 mon'),
  uuid: fc.uuid(),
  json: fc.oneof(fc.json({ maxDepth: 2 }), of('null', ' {"a": 1,  "a": 2.50} ', '"\\u0000"')),
  jsonb: fc.oneof(fc.json({ maxDepth: 2 }), of('null', '1.50', '"text"')),
  jsonpath: of('$.a[*] ? (@ > 1)'),
  xml: of('<a b="1"/> text', '<!-- c -->'),
  inet: of('10.0.0.1', '10.0.0.1/8', '::1'),
  cidr: of('10.0.0.0/8'),
  macaddr: of('08:00:2b:01:02:03'),
  'bit(3)': of('010'),
  varbit: of('', '00101'),
  point: fc.tuple(float, float).map(([x, y]) => `(${x},${y})`),
  polygon: of('((0,0),(0.1,1),(2,2))'),
  circle: of('<(1,2),0.3>'),
  tsvector: of("'a b':1A c:2"),
  tsquery: of('a & !b'),
  int4range: of('empty', '[1,5]', '(,)'),
  tstzmultirange: of('{[2020-01-01,2021-01-01)}', '{}'),
  pg_lsn: of('16/B374D848'),
  oid: of('4294967295'),
  'int[]': of('{}', '[0:1]={1,NULL}', '{{1,2},{3,4}}'),
  'text[]': fc.array(quoted, { maxLength: 3 }).map((items) => `{${items}}`),
  mood: of('sad', 'a "b"'),
  pair: fc.oneof(
    quoted.map((one) => `(1,${one})`),
    of('(,)')
  ),
  positive: of('1', '7')
}
const COLUMNS = Object.values(TYPES)

const SCHEMA = `CREATE TYPE mood AS ENUM ('sad', 'a "b"'); CREATE TYPE pair AS (n int, t text); CREATE DOMAIN positive AS int CHECK (VALUE > 0);
  CREATE TABLE wide (id int PRIMARY KEY, place int UNIQUE, ${Object.keys(TYPES).map((type, i) => `c${i} ${type}`)});
  CREATE TABLE part (id int, sub text, wide int REFERENCES wide ON DELETE CASCADE ON UPDATE CASCADE,
    place int REFERENCES wide (place) ON DELETE SET NULL ON UPDATE CASCADE, PRIMARY KEY (id, sub))`

const id = fc.integer({ min: 1, max: 6 })
const row = fc.tuple(...COLUMNS.map((values) => fc.option(values)))
const places = COLUMNS.map((_, i) => `$${i + 3}`)
const statement: fc.Arbitrary<[string, unknown[]]> = fc.oneof(
  fc
    .tuple(id, id, row)
    .map(([a, b, values]): [string, unknown[]] => [
      `INSERT INTO wide VALUES ($1, $2, ${places}) ON CONFLICT (id) DO UPDATE SET (${COLUMNS.map((_, i) => `c${i}`)}) = (${places})`,
      [a, b, ...values]
    ]),
  fc
    .tuple(id, text, id)
    .map((values): [string, unknown[]] => [
      'INSERT INTO part SELECT $1, $2, id, place FROM wide WHERE id = $3',
      values
    ]),
  fc.tuple(
    of(
      'UPDATE wide SET id = $1 WHERE id = $2',
      'UPDATE wide SET place = $1 WHERE id = $2',
      'UPDATE wide SET place = place + $1 WHERE id >= $2',
      'UPDATE part SET wide = $1 WHERE id <= $2',
      'DELETE FROM wide WHERE id BETWEEN $1 AND $2 - 3',
      'DELETE FROM part WHERE id = $1 AND wide <> $2'
    ),
    fc.tuple(id, id)
  )
)
const statements = fc.array(statement, { minLength: 1, maxLength: 12 })

/** A statement that violates a constraint is left out. */
async function runAll(connection: any, list: [string, unknown[]][]): Promise<void> {
  await connection.query('BEGIN')
  for (const [sql, values] of list) {
    await connection.query('SAVEPOINT one')
    await connection.query(sql, values).catch((error: any) => {
      if (!/^23/.test(error.code)) throw error
      return connection.query('ROLLBACK TO one')
    })
  }
  await connection.query('COMMIT')
}

async function assertUndone(database: AtDatabase, service: Service, work: (before: string) => Promise<unknown>) {
  const before = await database.dump()
  const result = await service.rollBack(() => work(before))
  if (result !== 'rolledBack') throw service.lines.findLast(({ fields }) => fields?.err)?.fields?.err
  if ((await database.dump()) !== before) throw new Error('the tables differ')
}

const RUNS = {
  seed: Number(process.env.SEED ?? 1),
  numRuns: Number(process.env.RUNS ?? (IS_LONG ? 100 : 10)),
  endOnFailure: true
}

atTest(
  'random statements over all types of columns are undone byte for byte',
  async (t, database) => {
    await database.migrate(SCHEMA)
    const service = await database.service()
    let changed = 0
    const property = fc.property(
      statements,
      fc.array(statements, { minLength: 1, maxLength: 3 }),
      async (fill, branches) => {
        await service.onConnection((connection) => runAll(connection, fill))
        await assertUndone(database, service, async (before) => {
          for (const branch of branches) await service.onConnection((connection) => runAll(connection, branch))
          if ((await database.dump()) !== before) changed++
        })
      }
    )
    await fc.assert(property, RUNS)
    t.true(changed > RUNS.numRuns / 2)
  },
  'postgres'
)

const action = of('NO ACTION', 'RESTRICT', 'CASCADE', 'SET NULL', 'SET DEFAULT')
const actions = fc
  .tuple(action, action, of('', '', 'DEFERRABLE INITIALLY DEFERRED'))
  .map(([onDelete, onUpdate, timing]) => `ON DELETE ${onDelete} ON UPDATE ${onUpdate} ${timing}`)
const trigger =
  'CREATE TRIGGER same BEFORE UPDATE ON node FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger()'
const graph = fc.tuple(actions, actions, actions, actions, of('', '', '', trigger)).map(
  ([a, b, c, d, trigger]) => `DROP TABLE IF EXISTS node, edge, leaf;
    CREATE TABLE node (id int PRIMARY KEY, place int UNIQUE, up int DEFAULT 1 REFERENCES node ${a});
    CREATE TABLE edge (id int PRIMARY KEY, node int DEFAULT 1 REFERENCES node ${b}, place int DEFAULT 1 REFERENCES node (place) ${c}, UNIQUE (node, place));
    CREATE TABLE leaf (id int PRIMARY KEY, node int, place int, FOREIGN KEY (node, place) REFERENCES edge (node, place) ${d});
    CREATE UNIQUE INDEX ON leaf ((node + place)) WHERE id > 2;
    INSERT INTO node SELECT n, n, nullif(n / 2, 0) FROM generate_series(1, 4) n;
    INSERT INTO edge SELECT n, n, n FROM generate_series(1, 3) n; INSERT INTO leaf SELECT * FROM edge WHERE id > 1; ${trigger}`
)
const step = fc
  .tuple(
    of(
      'INSERT INTO node VALUES (A, B, C)',
      'INSERT INTO edge VALUES (A, B, C)',
      'INSERT INTO leaf SELECT A, node, place FROM edge WHERE id = B',
      'UPDATE node SET id = A WHERE id = B',
      'UPDATE node SET place = A WHERE id = B',
      'UPDATE node SET place = place - 1',
      'UPDATE node SET id = id - 1',
      'UPDATE node SET up = A WHERE id >= B',
      'UPDATE edge SET node = A, place = B WHERE id = C',
      'UPDATE edge SET place = NULL WHERE id <= A',
      'DELETE FROM node WHERE id = A',
      'DELETE FROM edge WHERE id = A',
      'DELETE FROM leaf WHERE id <= A'
    ),
    fc.record({ A: id, B: id, C: id })
  )
  .map(([sql, ids]) => sql.replace(/\b[ABC]\b/g, (name) => String(ids[name as 'A'])))
/** The steps of a block are one statement, like those of a function. */
const block = fc
  .array(step, { minLength: 1, maxLength: 14, size: 'max' })
  .map((steps) => steps.map((sql) => `BEGIN ${sql}; EXCEPTION WHEN integrity_constraint_violation THEN END;`))
  .map((steps): [string, unknown[]] => [`DO $$ BEGIN ${steps.join(' ')} END $$`, []])

atTest(
  'random statements over all actions of foreign keys are undone or refused',
  async (t, database) => {
    await database.migrate()
    const service = await database.service()
    const counts = { undone: 0, refused: 0 }
    const property = fc.property(graph, fc.array(block, { minLength: 1, maxLength: 3 }), async (schema, blocks) => {
      await database.sql(schema)
      await database.sql((await atSql(service.plain)).join(';'))
      await assertUndone(database, service, () =>
        service
          .onConnection((connection) => runAll(connection, blocks))
          .then(
            () => counts.undone++,
            (error) => {
              if (error.code === 'SEATA_CANNOT_UNDO') counts.refused++
              else if (!/^23/.test(error.code)) throw error
            }
          )
      )
    })
    await fc.assert(property, RUNS)
    t.log(counts)
    t.true(counts.undone > 2 * counts.refused)
  },
  'postgres'
)
