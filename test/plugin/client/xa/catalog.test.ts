// What the client takes a statement to do.
import test from 'ava'
import type { Dialect } from '../../../../plugin/client/databases/database.ts'
import { ACCESSES } from '../../../../plugin/client/databases/sql/effects.ts'
import { readSql } from '../../../../plugin/client/databases/sql/sql.ts'
import { Catalog, MAX_ABSENT_NAMES } from '../../../../plugin/client/xa/catalog.ts'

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

test('the tables and settings of a statement are found in many spellings', (t) => {
  for (const dialect of ['postgres', 'mysql'] as const)
    for (const [sql, expected] of Object.entries(SPELLINGS[dialect])) {
      const { effects } = readSql(sql, dialect)
      const found = [
        ...ACCESSES.flatMap((access) => (effects[access].size > 0 ? `${access} ${[...effects[access]]}` : [])),
        ...effects.settings.map(({ name, value, isLocal }) => `${isLocal ? 'local ' : ''}${name}=${value}`),
        ...(effects.isUnknown ? ['unknown'] : [])
      ]
      t.is(found.join('; '), expected, sql)
    }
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
