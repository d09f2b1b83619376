// The parts of automatic rollback that need no database.
import test from 'ava'
import { netOf } from '../../../../plugin/client/at/common/changes.ts'
import { lockKeysOf } from '../../../../plugin/client/at/common/lock-keys.ts'
import { readAtOptions } from '../../../../plugin/client/at/definitions.ts'
import { checkVersionColumns, markVersions } from '../../../../plugin/client/at/versions.ts'
import { readSql } from '../../../../plugin/client/databases/sql/sql.ts'
import { readLockKey } from '../../../../tc-core/core/model/lock-key.ts'

test('statements that control transactions are found, but not in quotes and comments', (t) => {
  const postgres = {
    ' /* a /* b */ ; commit */ BEGIN ISOLATION LEVEL SERIALIZABLE;': 'begin',
    'end work -- ; begin': 'commit',
    'ROLLBACK TO SAVEPOINT a': 'other',
    abort: 'rollback',
    'commit and chain': 'unsupported',
    "PREPARE TRANSACTION 'a'": 'prepare',
    "select ';commit', \"; commit\", $$;commit$$, $a$ $$ ;commit $a$, E'\\';commit', 'it''s'": 'other',
    "select '\\'; commit": 'other,commit',
    'select a$b$; commit; select $b$': 'other,commit,other',
    '': ''
  }
  for (const [sql, kinds] of Object.entries(postgres)) t.is(String(readSql(sql, 'postgres').kinds), kinds, sql)
})

test('the net effect does not depend on the order of the changes', (t) => {
  const row = (v: string) => ({ id: '1', v })
  const changes = [
    { table: 't', before: row('b'), after: row('c') },
    { table: 't', before: row('a'), after: row('b') },
    { table: 'u', before: row('a'), after: null },
    { table: 'u', before: null, after: row('a') }
  ]
  t.deepEqual([...netOf(changes, () => ['id']).values()], [{ table: 't', before: row('a'), after: row('c') }])
})

test('the parts of a composite key are in the order of Java', (t) => {
  const table = { lockName: 'line', key: ['order_id', 'line_no', 'sku'], hasJavaKey: true }
  const row = { order_id: '7', line_no: '1', sku: 'Ab' }
  t.is(lockKeysOf([[table, [row, row]]], true), 'line:1_Ab_7')
  t.throws(() => lockKeysOf([[{ ...table, hasJavaKey: false }, [row]]], true), { message: /line.*Java/ })
})

test('the coordinator reads one row for each key, whatever the names and keys are', (t) => {
  const rows = ['a,b', 'a;b:c', '', ' ', 'x'].map((id) => ({ id }))
  const tables = ['t', 'a:b', '2024', 'a,b;c '].map(
    (lockName) => [{ lockName, key: ['id'], hasJavaKey: true }, rows] as const
  )
  t.like(readLockKey('xid', lockKeysOf(tables, false), 100), { rows: { length: 20 } })
})

test('bad options are refused', (t) => {
  t.throws(() => readAtOptions({ maxRows: 0 }), { message: 'maxRows must be a whole number from 1 to 1000000' })
  t.throws(() => readAtOptions({ maxrows: 1 } as never), { message: /maxrows is unknown/ })
  t.throws(() => readAtOptions({ sharedWithJava: 'yes' as never }), { message: /true or false/ })
})

test('the keys of a schema are read once, however many tables and changed rows have a version', (t) => {
  const columns = [{ name: 'version', isNumber: true }]
  const tables = Array.from({ length: 100 }, (_, i) => ({ name: `t${i}`, lockName: `t${i}`, key: ['id'], columns }))
  let reads = 0
  const uniques = tables.map(({ name }) => ({
    columns: ['version'],
    get table() {
      reads++
      return name
    }
  }))
  const installation: any = { tables, constraints: { uniques, foreignKeys: [] } }
  const changes = tables.map(() => ({ table: 't1', before: { version: '1' }, after: { version: '2' } }))
  const settings = readAtOptions({})
  checkVersionColumns(installation, settings)
  const marked = markVersions({ changes, tables } as never, installation, settings)
  t.deepEqual([marked.filter(({ assignsVersion }) => assignsVersion).length, reads], [100, 100])
})
