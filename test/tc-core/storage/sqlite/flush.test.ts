// SQLite's commits and the disk: what a flush finds in the files, and what happens to a commit whose flush has failed.
import { copyFileSync, mkdtempSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'ava'
import { CommitFlush } from '../../../../tc-core/storage/sqlite/flush.ts'
import { openSqlite } from '../../../../tc-core/storage/sqlite/sqlite.ts'
import { openDatabase, Tables } from '../../../../tc-core/storage/sqlite/tables.ts'

const directory = mkdtempSync(join(tmpdir(), 'seata-flush-'))
test.after.always(() => rmSync(directory, { recursive: true, force: true }))

const read = (tables: Tables, key: string) => Buffer.from(tables.get(key) ?? '').toString()

test('the flushed log contains all commits, also after it was restarted', (t) => {
  const path = join(directory, 'a.db')
  const db = openDatabase(path)
  const tables = new Tables(db)
  let copies = 0
  const commits = new CommitFlush(db, path, () => {
    const copy = join(directory, `copy-${copies++}.db`)
    copyFileSync(path, copy)
    copyFileSync(`${path}-wal`, `${copy}-wal`)
  })
  commits.repair()
  for (let i = 1; i <= 4; i++) {
    tables.set('key', Buffer.from(`${i}`))
    commits.flush()
    const copy = openDatabase(join(directory, `copy-${i}.db`))
    t.is(read(new Tables(copy), 'key'), `${i}`)
    copy.close()
    if (i === 2) db.exec('PRAGMA wal_checkpoint(RESTART)')
  }
})

test('after a failed flush, the log is rewritten and flushed before anything else happens', (t) => {
  const path = join(directory, 'b.db')
  const db = openDatabase(path)
  const tables = new Tables(db)
  let flushes = 0
  let failures = 0
  const commits = new CommitFlush(db, path, () => {
    if (++flushes <= failures) throw new Error('EIO')
  })
  commits.repair()
  flushes = 0
  failures = 2
  tables.set('key', Buffer.from('1'))
  const log = `${path}-wal`
  utimesSync(log, 0, 0)
  t.throws(() => commits.flush(), { message: 'EIO' })
  t.throws(() => commits.flush(), { message: /^invariant violated: after a failed flush/ })
  t.throws(() => commits.repair(), { message: 'EIO' })
  t.throws(() => db.exec('ROLLBACK'), { message: /no transaction is active/ })
  t.is(flushes, 2)
  utimesSync(log, 0, 0)
  commits.repair()
  t.is(flushes, 3)
  t.true(statSync(log).mtimeMs > 0)
  commits.repair()
  t.is(flushes, 3)
  t.is(read(tables, 'key'), '1')
  const other = openDatabase(path)
  t.is(read(new Tables(other), 'key'), '1')
  other.close()
})

test('after a failed checkpoint, the next one copies everything again, including pages that counted as written', (t) => {
  const path = join(directory, 'c.db')
  const db = openDatabase(path)
  const tables = new Tables(db)
  const commits = new CommitFlush(db, path)
  commits.repair()
  const before = readFileSync(path)
  tables.set('key', Buffer.from('1'))
  commits.flush()
  db.exec('PRAGMA wal_checkpoint(PASSIVE)')
  // The flush of the database fails, and nothing of it is on disk.
  writeFileSync(path, before, { flag: 'r+' })
  commits.markFailed()
  commits.repair()
  db.exec('PRAGMA wal_checkpoint(PASSIVE)')
  const copy = join(directory, 'c-copy.db')
  copyFileSync(path, copy)
  const other = openDatabase(copy)
  t.is(read(new Tables(other), 'key'), '1')
  other.close()
  tables.set('key', Buffer.from('2'))
  t.is(read(tables, 'key'), '2')
})

test('a read flushes what another process has committed, and nothing else', async (t) => {
  const folder = join(directory, 'others')
  const storage = await openSqlite(folder)
  const lane = storage.lane('0')
  await lane.set('own', Buffer.from('1'))
  await lane.get('own')
  const { flushes = 0 } = storage
  await lane.get('own')
  t.is(storage.flushes, flushes)
  // The other process may lose power before it has flushed this commit.
  const other = openDatabase(join(folder, 'seata.db'))
  new Tables(other).set('other', Buffer.from('2'))
  t.is(String(await lane.get('other')), '2')
  t.is(storage.flushes, flushes + 1)
  await lane.get('other')
  t.is(storage.flushes, flushes + 1)
  other.close()
  await storage.close()
})
