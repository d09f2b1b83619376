// SQLite's tables: every key finds exactly its own value, whatever it looks like. Also databases of earlier and later versions.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import test from 'ava'
import { openSqlite } from '../../../../tc-core/storage/sqlite/sqlite.ts'
import { openDatabase, Tables } from '../../../../tc-core/storage/sqlite/tables.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { random } from '../../core/random.ts'

const directory = mkdtempSync(join(tmpdir(), 'seata-tables-'))
test.after.always(() => rmSync(directory, { recursive: true, force: true }))
let made = 0
const newPath = () => join(directory, `${++made}.db`)

const bytes = (text: string) => Buffer.from(text)
const text = (value: Uint8Array | null) => value && Buffer.from(value).toString()
const record = (log: string, index: number | string) => `{${log}}:e:${String(index).padStart(14, '0')}`

/** Keys of records, and keys that look almost like them. All are different. */
const KEYS = [
  record('c:0', 0),
  record('c:0', 1),
  record('c:1', 1),
  record('c:0', 2 ** 40 - 1),
  record('c:0', 2 ** 40),
  record('c:0', 2 ** 40 + 1),
  record('c:0', 99_999_999_999_999),
  record('c:0', '1e5'),
  record('c:0', 100_000),
  record('c:0', 10),
  record('c:0', '0:'),
  record('c:0', '-1'),
  record('c:0', ' 1'),
  record('c:0', '٣'),
  '{c:0}:e:0000000000001',
  '{c:0}:e:000000000000001',
  '{c:0}:s:00000000000001',
  '{c:0}:c:00000000000001:00000000000001',
  '{c:0}:e:00000000000001:e:00000000000001',
  ':e:00000000000001',
  'e:00000000000001',
  '00000000000001',
  '{c:0}:hint',
  ''
]

test('every key finds exactly its own value, as in a Map', (t) => {
  const db = openDatabase(newPath())
  const tables = new Tables(db)
  const known = new Map<string, string>()
  const r = random(5)
  for (let i = 0; i < 4000; i++) {
    const key = r.pick(KEYS)
    const value = `${i}`
    switch (r.below(3)) {
      case 0:
        t.is(tables.setIfAbsent(key, bytes(value)), !known.has(key), key)
        if (!known.has(key)) known.set(key, value)
        break
      case 1:
        tables.set(key, bytes(value))
        known.set(key, value)
        break
      default:
        tables.delete(key)
        known.delete(key)
    }
    if (i % 50 === 0) for (const one of KEYS) t.is(text(tables.get(one)), known.get(one) ?? null, one)
  }
  db.close()
})

test('logs beyond the maximum number are stored by name', (t) => {
  const path = newPath()
  const db = openDatabase(path)
  const tables = new Tables(db)
  tables.begin()
  for (let log = 0; log < 8300; log++) t.true(tables.setIfAbsent(record(`c:${log}`, 7), bytes(`${log}`)))
  tables.commit()
  const again = new Tables(db)
  for (const log of [0, 1, 8190, 8191, 8192, 8299]) {
    t.is(text(again.get(record(`c:${log}`, 7))), `${log}`)
    t.false(again.setIfAbsent(record(`c:${log}`, 7), bytes('other')))
    again.delete(record(`c:${log}`, 7))
    t.is(again.get(record(`c:${log}`, 7)), null)
  }
  t.is(again.get(record('c:9000', 7)), null)
  again.delete(record('c:9000', 7))
  db.close()
})

test('the number of a log is assigned in the same transaction, or not at all', (t) => {
  const path = newPath()
  const [one, other] = [openDatabase(path), openDatabase(path)]
  const [a, b] = [new Tables(one), new Tables(other)]
  a.begin()
  a.setIfAbsent(record('a', 1), bytes('a'))
  a.rollback()
  t.notThrows(() => a.rollback(), 'SQLite ends some failed transactions by itself')
  t.true(b.setIfAbsent(record('b', 1), bytes('b')))
  t.is(a.get(record('a', 1)), null)
  t.true(a.setIfAbsent(record('a', 1), bytes('a')))
  t.is(text(b.get(record('a', 1))), 'a')
  t.is(text(a.get(record('b', 1))), 'b')
  one.close()
  other.close()
})

/** A database in the first layout, with data. */
const FIRST = 'CREATE TABLE IF NOT EXISTS kv (k TEXT PRIMARY KEY, v BLOB NOT NULL)'
const INSERT = 'INSERT INTO kv (k, v) VALUES (?, ?) ON CONFLICT DO NOTHING'

slowTest('a migration outlasts garbage collections', (t) => {
  const path = newPath()
  const old = new DatabaseSync(path)
  old.exec(`${FIRST}; WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 10000)
    INSERT INTO kv SELECT 'key ' || i, zeroblob(2048) FROM n`)
  old.close()
  const db = openDatabase(path)
  t.is(db.prepare('SELECT count(*) AS n FROM named').get()!.n, 10_000)
  db.close()
})

test('a database in the first layout is migrated completely, and older programs can no longer open it', (t) => {
  const path = newPath()
  const old = new DatabaseSync(path)
  old.exec(`PRAGMA journal_mode = WAL; ${FIRST}`)
  const insert = old.prepare(INSERT)
  for (const [i, key] of KEYS.entries()) insert.run(key, bytes(`${i}`))
  old.exec("INSERT INTO kv VALUES ('empty', x'')")

  const db = openDatabase(path)
  const tables = new Tables(db)
  t.is(tables.get('empty')?.length, 0)
  for (const [i, key] of KEYS.entries()) {
    t.is(text(tables.get(key)), `${i}`, key)
    t.false(tables.setIfAbsent(key, bytes('other')), key)
  }
  // One database that is still open, and one that is opened now: neither may find an empty store.
  t.throws(() => insert.run('new', bytes('x')))
  old.exec(FIRST)
  t.throws(() => old.prepare(INSERT))
  db.close()
  old.close()

  const again = openDatabase(path)
  t.is(text(new Tables(again).get(KEYS[1]!)), '1')
  again.close()
})

test('a database with a newer layout is refused', async (t) => {
  const folder = mkdtempSync(join(directory, 'later-'))
  const db = openDatabase(join(folder, 'seata.db'))
  db.exec('PRAGMA user_version = 3')
  db.close()
  await t.throwsAsync(openSqlite(folder), { code: 'SEATA_STORE_OPEN_FAILED', message: /created by a later version/ })
})

test('checkpoints are flushed fully, which matters on macOS', (t) => {
  const db = openDatabase(newPath())
  t.teardown(() => db.close())
  t.like(db.prepare('PRAGMA checkpoint_fullfsync').get(), { checkpoint_fullfsync: 1 })
})
