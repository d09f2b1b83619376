// Checkpoints on versions of SQLite that miss a restart of the write-ahead log.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import test from 'ava'
import { missesRestart, withoutRestart } from '../../../../tc-core/storage/sqlite/wal-restart.ts'

test('versions that can damage a shared database are known', (t) => {
  for (const version of ['3.51.2', '3.50.6', '3.50.4', '3.49.1', '3.44.5']) t.true(missesRestart(version), version)
  for (const version of ['3.51.3', '3.50.7', '3.44.6', '3.52.0', '3.53.4', '4.0.0'])
    t.false(missesRestart(version), version)
})

test('on such a version, a checkpoint copies the whole log, but nothing from a log that may have restarted', (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'seata-restart-'))
  const path = join(directory, 'seata.db')
  const db = new DatabaseSync(path)
  t.teardown(() => {
    db.close()
    rmSync(directory, { recursive: true })
  })
  const guarded = (work: () => void) => withoutRestart(path, work, '3.49.1')
  const checkpoint = () => db.prepare('PRAGMA wal_checkpoint(PASSIVE)').get()!
  const write = () => db.exec('INSERT INTO entry VALUES (1)')
  db.exec('PRAGMA journal_mode = WAL; CREATE TABLE entry (id)')
  guarded(() => {
    const { log, checkpointed } = checkpoint()
    t.is(checkpointed, log)
    write()
    t.like(checkpoint(), { log: Number(log) + 1, checkpointed })
  })
  checkpoint()
  guarded(() => {
    write()
    t.like(checkpoint(), { log: 1, checkpointed: 0 })
  })
  t.like(checkpoint(), { log: 1, checkpointed: 1 })
})
