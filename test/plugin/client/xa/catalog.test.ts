// What the client takes a statement to do.
import test from 'ava'
import type { Dialect } from '../../../../plugin/client/databases/database.ts'
import { ACCESSES, ANY_COLUMN, type Effects } from '../../../../plugin/client/databases/sql/effects.ts'
import { readSql } from '../../../../plugin/client/databases/sql/sql.ts'
import { isSelfContained } from '../../../../plugin/client/xa/aside.ts'
import { Catalog, type Definition, MAX_ABSENT_NAMES } from '../../../../plugin/client/xa/catalog.ts'
import { effectsOf, look } from './schema.ts'

const SPELLINGS: Record<Dialect, Record<string, string>> = {
  postgres: {
    'SELECT x, y FROM s.a, "B" b JOIN (c JOIN d USING (x, y)) ON f(x, y), e ORDER BY x, y': 'reads c,d,a,b,e',
    "SELECT 'from x', t.from, extract(year FROM at) FROM a t WHERE x IS DISTINCT FROM y -- from z": 'reads a',
    'SELECT * FROM a WHERE x IN (SELECT y, z FROM b) FOR UPDATE OF a SKIP LOCKED': 'locks a,b',
    'INSERT INTO a (x, y) SELECT x, y FROM b': 'reads b; inserts a',
    'INSERT INTO a VALUES (1), (x) ON CONFLICT DO NOTHING': 'changes a',
    "UPDATE a SET x = replace(y, 'a', 'b'), z = 1 FROM b": 'changes a,b',
    'DELETE FROM ONLY a USING b, c': 'changes a,b,c',
    'MERGE INTO a USING b ON x WHEN MATCHED THEN UPDATE SET x = 1': 'changes a,b',
    'UPDATE delayed SET x = 1; UPDATE s.order SET x = 1': 'changes delayed,order',
    'COPY a (x, y) FROM STDIN': 'inserts a',
    'LOCK TABLE a, b IN SHARE MODE': 'locks a,b; changes a,b',
    'SELECT pg_try_advisory_xact_lock(1)': 'locks advisory locks',
    "SET LOCAL TIME ZONE 'UTC'; RESET ROLE": 'local timezone=UTC; role=',
    "DO 'BEGIN PERFORM set_config(''a.b'', x, true); END'": 'local a.b=undefined',
    "DO $$ BEGIN EXECUTE 'SET search_path = ' || x; END $$": 'search_path=undefined; unknown',
    'EXECUTE plan': 'unknown',
    'REFRESH MATERIALIZED VIEW a': 'unknown'
  },
  mysql: {
    'REPLACE a (x) VALUES (1)': 'changes a',
    "INSERT INTO a VALUES (1), ('x'), (NULL), (@`n` := 2)": 'inserts a; @n=undefined',
    'INSERT IGNORE INTO a VALUES (1)': 'changes a',
    'SELECT * FROM a USE INDEX (x, y), b LOCK IN SHARE MODE': 'locks a,b',
    'UPDATE a SET x = (@n := x + 1)': 'changes a; @n=undefined',
    'SET @@SESSION.sql_mode = DEFAULT, foreign_key_checks = 0': 'sql_mode=; foreign_key_checks=0',
    "SET sql_mode = ''": "sql_mode='",
    'HANDLER a READ FIRST': 'unknown'
  }
}

function summaryOf(effects: Effects): string {
  return [
    ...ACCESSES.flatMap((access) => (effects[access].size > 0 ? `${access} ${[...effects[access]]}` : [])),
    ...effects.settings.map(({ name, value, isLocal }) => `${isLocal ? 'local ' : ''}${name}=${value}`),
    ...(effects.isUnknown ? ['unknown'] : [])
  ].join('; ')
}

test('the tables and settings of a statement are found in many spellings', (t) => {
  for (const dialect of ['postgres', 'mysql'] as const)
    for (const [sql, expected] of Object.entries(SPELLINGS[dialect]))
      t.is(summaryOf(readSql(sql, dialect).effects), expected, sql)
})

const HIDDEN = {
  'TABLE shelf': 'reads shelf,stock',
  'SELECT * FROM shelf FOR UPDATE': 'locks shelf,stock',
  'UPDATE shelf SET free = 0': 'changes shelf,stock',
  'DELETE FROM orders': 'changes orders,lines',
  'TRUNCATE orders': 'changes orders,lines',
  'UPDATE orders SET paid = true': 'changes orders',
  'INSERT INTO ticket VALUES (1)': 'inserts ticket; changes counter',
  'TABLE ticket': 'reads ticket',
  'INSERT INTO tree VALUES (1)': 'inserts tree',
  'INSERT INTO logged VALUES (1)': 'inserts logged; unknown',
  'SELECT secret()': '@?=undefined; unknown'
}

test('views, triggers, routines and cascades add their effects', async (t) => {
  for (const [sql, expected] of Object.entries(HIDDEN)) t.is(summaryOf(await effectsOf(sql)), expected, sql)
})

type Query = [sql: string, ...values: unknown[]]
const keyOf = async ([sql, ...values]: Query) =>
  (await effectsOf(sql, values, sql.includes('?') ? 'mysql' : 'postgres')).findRow?.()?.key

const KEYED: Query[] = [
  [look("'7'")],
  [`${look(7)} FOR UPDATE`],
  ['select * from "stock" where "id" = $1 limit $2', 7, 1],
  ['SELECT s.id, s.free FROM public.stock AS s WHERE ((s.free > 0) AND (s.id IN ($1))) ORDER BY id', 7n],
  ['UPDATE `stock` SET `free` = ?, at = ? WHERE `id` = ?', 1, new Date(0), 7],
  ['DELETE FROM orders WHERE id = 7 RETURNING *']
]
const NOT_KEYED: Query[] = [
  ...['7 + 1', '7.5', '07', "'2024-1-1'", 'free', 'ANY ($1)', '7 IS FALSE'].map((value): Query => [look(value), 7]),
  ...[
    'id = 7 AND free = 1 OR free = 0',
    'NOT id = 7',
    'NOT (free = 1 AND id = 7 AND true)',
    '(id = 7) = (free = 1)',
    'id IN (7, 8)',
    'id >= 7',
    'free = 7',
    'free BETWEEN 1 AND id = 7',
    'CASE WHEN true AND id = 7 AND true THEN false ELSE true END',
    'id = 7 AND free > (SELECT min(free) FROM stock)',
    'id = 7; SELECT * FROM stock',
    `id = 7${' AND true'.repeat(500)}`
  ].map((condition): Query => [`SELECT * FROM stock WHERE ${condition}`]),
  ['SELECT * FROM stock a, stock b WHERE a.id = 7'],
  ['SELECT * FROM stock a JOIN stock b ON true WHERE a.id = 7'],
  ['SELECT count(*) FILTER (WHERE id = 7 AND true), sum(free) FROM stock'],
  ['SELECT * FROM shelf WHERE id = 7'],
  ['SELECT * FROM pair WHERE id = 7'],
  ['UPDATE stock SET id = 8 WHERE id = 7'],
  ['UPDATE stock a SET free = 0 FROM stock b WHERE b.id = 7'],
  ['UPDATE tree SET size = 1 WHERE id = 7'],
  ['UPDATE stock SET ? WHERE id = ?', { id: 8 }, 7],
  ["UPDATE stock SET note = '?' WHERE id = ?", 7, 8],
  [`${look('?')} AND free = 1 || true`, 7],
  [look('?'), '7abc']
]

test('a statement has a row only if its text confines it to one primary key', async (t) => {
  for (const query of KEYED) t.is(await keyOf(query), '7', query[0])
  for (const query of NOT_KEYED) t.is(await keyOf(query), undefined, query[0])
})

test('only a plain query can go to a second connection', async (t) => {
  const can = async (sql: string) => isSelfContained(readSql(sql, 'postgres'), await effectsOf(sql))
  for (const sql of ['TABLE shelf', 'WITH a AS (SELECT to_char(at, $1) FROM stock) TABLE a'])
    t.true(await can(sql), sql)
  for (const sql of [
    `${look(1)} FOR SHARE`,
    look('lastval()'),
    look('raise()'),
    look('secret()'),
    'SELECT * INTO copy FROM stock',
    'DECLARE c CURSOR FOR TABLE stock',
    'TABLE stock; SAVEPOINT a',
    'SELECT pg_backend_pid()'
  ])
    t.false(await can(sql), sql)
})

test('a new name is looked up once, and may do anything while the database does not tell', async (t) => {
  let lookups = 0
  const catalog = new Catalog('postgres', async () => (++lookups === 1 ? Promise.reject(new Error('down')) : []))
  const isUnknown = async (calls: string) => (await catalog.effectsOf(readSql(`SELECT ${calls}`, 'postgres'))).isUnknown
  t.deepEqual(
    [await isUnknown('f()'), await isUnknown('f()'), await isUnknown('f()'), lookups],
    [true, false, false, 2]
  )
  // Too many names make the catalog forget the old ones.
  for (const calls of [Array.from({ length: MAX_ABSENT_NAMES }, (_, i) => `f${i}()`), 'g()', 'f()'])
    await isUnknown(String(calls))
  t.is(lookups, 5)
})

test('the columns that a statement can change', (t) => {
  for (const [sql, columns] of Object.entries({
    'UPDATE a SET x = CAST(3 AS CHAR CHARACTER SET utf8mb4), id = 7 WHERE y = 1': ['x', 'id'],
    "UPDATE character SET id = 'Ann'": ['id'],
    'UPDATE a SET x = (SELECT 1 FROM b FOR NO KEY UPDATE), y = coalesce(set, 1), id = 7': ['x', 'y', 'id'],
    'UPDATE a SET x = a.returning, returning = 1, id = 7 RETURNING y, z': ['x', 'returning', 'id'],
    'WITH b AS (UPDATE c SET x = 1 WHERE y = 1) UPDATE a SET (id, z) = (1, 2)': ['x', 'id', 'z'],
    'INSERT INTO a SET x = 1 ON DUPLICATE KEY UPDATE id = 7': ['x', 'id'],
    // A key that ignores case can change in this way.
    "INSERT INTO a VALUES ('Ann') ON CONFLICT (id) DO UPDATE SET id = EXCLUDED.id": ['id']
  }))
    t.deepEqual([...readSql(sql, 'postgres').effects.assigned], columns, sql)
  for (const value of [':where', '@where', 'NOT returning'])
    t.deepEqual([...readSql(`UPDATE a SET x = ${value}, id = 7`, 'mysql').effects.assigned], ['x', 'id'], value)
  for (const [sql, isOpen] of Object.entries({
    'UPDATE a SET x = 1, ? WHERE id = ?': true,
    'UPDATE a SET slot_? = ?': true,
    'UPDATE a SET :row': true,
    'INSERT INTO a VALUES (1) ON DUPLICATE KEY UPDATE ?': true,
    'UPDATE a SET x := ? ORDER BY y, z LIMIT ?': false
  }))
    t.is(readSql(sql, 'mysql').effects.assigned.has(ANY_COLUMN), isOpen, sql)
})

test('a repeated statement gets the row of its own parameters, and the triggers that a migration has added', async (t) => {
  const definitions: Definition[] = [['key', 'stock', 'id']]
  const catalog = new Catalog('postgres', async () => [...definitions])
  await catalog.load()
  const sql = readSql('UPDATE stock SET free = 0 WHERE id = $1', 'postgres')
  const [first, second] = [await catalog.effectsOf(sql, [1]), await catalog.effectsOf(sql, [2])]
  t.is(summaryOf(second), 'changes stock')
  t.deepEqual([first.findRow!(), second.findRow!()], [sql.rowOf('stock', 'id', [1]), sql.rowOf('stock', 'id', [2])])
  t.notDeepEqual(first.findRow!(), second.findRow!())
  definitions.push(['change', 'stock', 'INSERT INTO audit VALUES (1)'])
  await catalog.load()
  t.is(summaryOf(await catalog.effectsOf(sql, [1])), 'inserts audit; changes stock')
})
