// Files that are deleted, moved or replaced while a store uses them, and how the engines themselves react.
import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import test from 'ava'
import { OpenFiles } from '../../../tc-core/storage/common/directory.ts'
import { type Storage, StorageError } from '../../../tc-core/storage/common/port.ts'
import { openStorage } from '../../../tc-core/storage/open.ts'
import { eventually } from '../../support/eventually.ts'

const directory = mkdtempSync(join(tmpdir(), 'seata-files-'))
test.after.always(() => rmSync(directory, { recursive: true, force: true }))

const FILES = { sqlite: ['seata.db', 'seata.db-wal', 'seata.db-shm'], lmdb: ['data.mdb', 'lock.mdb'] }
const GONE = /was deleted, moved or replaced/
const value = Buffer.from('v')

/** Writes until a write is refused. Returns the acknowledged records and the error. */
async function writeOn(storage: Storage, name: string): Promise<{ wrote: string[]; error: StorageError }> {
  const wrote: string[] = []
  let error: unknown
  await eventually(async () => {
    const key = `${name}${wrote.length}`
    error = await storage
      .lane('0')
      .setIfAbsent(key, value)
      .then(
        () => void wrote.push(key),
        (e: unknown) => e
      )
    return error !== undefined
  })
  return { wrote, error: error as StorageError }
}

for (const scheme of ['sqlite', 'lmdb'] as const) {
  for (const file of ['', ...FILES[scheme]]) {
    const what = file || 'the folder'
    test(`${scheme}: nothing is acknowledged while ${what} is missing, and everything is there when it is back`, async (t) => {
      const store = join(directory, `${scheme}-moved-${file}`, 'store')
      const storage = await openStorage(`${scheme}:${store}`)
      await storage.lane('0').set('before', value)
      renameSync(join(store, file), `${store}-away`)
      const { wrote, error } = await writeOn(storage, 'k')
      t.true(error instanceof StorageError)
      t.regex(error.message, GONE)
      await t.throwsAsync(storage.lane('0').get('before'), { instanceOf: StorageError, message: GONE })
      renameSync(`${store}-away`, join(store, file))
      t.true(await storage.lane('0').setIfAbsent('after', value))
      await storage.close()
      const again = await openStorage(`${scheme}:${store}`)
      const found = await again.lane('0').getMany(['before', ...wrote, 'after'])
      t.true(found.every((there) => there?.equals(value)))
      await again.close()
    })
  }

  test(`${scheme}: copies in place of the original files are detected`, async (t) => {
    const store = join(directory, `${scheme}-copied`)
    const storage = await openStorage(`${scheme}:${store}`)
    await storage.lane('0').set('before', value)
    cpSync(store, `${store}-copy`, { recursive: true })
    rmSync(store, { recursive: true })
    renameSync(`${store}-copy`, store)
    t.regex((await writeOn(storage, 'k')).error.message, GONE)
    await storage.close()
  })

  test(`${scheme}: normal use by several processes is not taken for deleted files`, async (t) => {
    const store = join(directory, `${scheme}.used`)
    const url = `${scheme}:${store}`
    const storage = await openStorage(url)
    const files = new OpenFiles(...FILES[scheme].map((name) => join(store, name)))
    const open = join(import.meta.dirname, '../../../tc-core/storage/open.ts')
    const other = `const storage = await (await import(${JSON.stringify(open)})).openStorage(${JSON.stringify(url)})
      for (let i = 0; i < 100; i++) await storage.lane('0').set('k' + i, Buffer.alloc(50_000))
      if (process.argv[1] === 'kill') process.kill(process.pid, 'SIGKILL')
      await storage.close()`
    for (const end of ['close', 'kill']) {
      const { status, signal, stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', other, end])
      t.is(end === 'kill' ? signal : status, end === 'kill' ? 'SIGKILL' : 0, String(stderr))
      await storage.lane('0').delete(Array.from({ length: 100 }, (_, i) => `k${i}`))
    }
    if (scheme === 'sqlite') {
      const tool = new DatabaseSync(join(store, 'seata.db'))
      for (const sql of ['PRAGMA wal_checkpoint(TRUNCATE)', 'VACUUM', 'PRAGMA wal_checkpoint(RESTART)']) tool.exec(sql)
      t.throws(() => tool.exec('PRAGMA journal_mode = DELETE'))
      tool.close()
    }
    await storage.lane('0').set('last', value)
    t.notThrows(() => files.check())
    await storage.close()
  })
}

test('sqlite: a store with a relative path stays in place when the working directory changes', (t) => {
  const [home, elsewhere] = [join(directory, 'home'), join(directory, 'elsewhere')]
  for (const folder of [home, elsewhere]) mkdirSync(folder)
  const engine = join(import.meta.dirname, '../../../tc-core/storage/sqlite/sqlite.ts')
  const program = `const storage = await (await import(${JSON.stringify(engine)})).openSqlite('store', 1)
    process.chdir(${JSON.stringify(elsewhere)})
    await storage.lane('0').set('k', Buffer.from('v'))
    await storage.close()`
  const { status, stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', program], { cwd: home })
  t.is(status, 0, String(stderr))
  t.deepEqual(readdirSync(elsewhere), [])
  t.true(readdirSync(join(home, 'store')).includes('seata.db'))
})
