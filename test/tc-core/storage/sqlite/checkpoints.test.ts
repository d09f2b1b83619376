// The marks and stamps that writes and checkpoints leave, and the empty log after closing.
import fs, { chmodSync, chownSync, existsSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import workerThreads from 'node:worker_threads'
import test, { type ExecutionContext } from 'ava'
import { OpenFiles } from '../../../../tc-core/storage/common/directory.ts'
import { Checkpoints } from '../../../../tc-core/storage/sqlite/checkpoints.ts'
import { IncompleteMark, isMarked, leaveEmptyWal, sizeOf, stamp } from '../../../../tc-core/storage/sqlite/evidence.ts'
import { CommitFlush } from '../../../../tc-core/storage/sqlite/flush.ts'
import { Checkpoint, CheckpointSide, newShared, ThreadSide } from '../../../../tc-core/storage/sqlite/protocol.ts'
import { openDatabase, Tables } from '../../../../tc-core/storage/sqlite/tables.ts'
import { readWal } from '../../../../tc-core/storage/sqlite/wal-file.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { skipUnless } from '../../../support/skip.ts'

const NEVER = Number.POSITIVE_INFINITY
const CHECKPOINT_PAGES = 100

/** Replaces a function of one of Node's modules during `run`. */
function replacing<T extends object>(module: T, replacements: Partial<T>, run: () => void): void {
  const originals = Object.keys(replacements).map((name) => [name, module[name as keyof T]])
  try {
    Object.assign(module, replacements)
    syncBuiltinESMExports()
    run()
  } finally {
    Object.assign(module, Object.fromEntries(originals))
    syncBuiltinESMExports()
  }
}

function open(t: ExecutionContext, keepsFilesOpen = true) {
  const path = join(temporaryDirectory(t), 'seata.db')
  const db = openDatabase(path)
  const other = new DatabaseSync(path)
  /** For each flush of the log, whether the database was marked before it. */
  const flushes: boolean[] = []
  const commits = new CommitFlush(db, path, () => void flushes.push(isMarked(path)))
  // The thread begins with this call too.
  commits.repair()
  flushes.length = 0
  const shared = newShared(1)
  const settings = { path, shared, keepsFilesOpen, checkpointPages: CHECKPOINT_PAGES }
  const checkpoints = new Checkpoints(settings, new ThreadSide(shared), db, new OpenFiles(path), commits)
  t.teardown(() => [commits, other, db].forEach((each) => void each.close()))
  const tables = new Tables(db)
  let writes = 0
  const write = (bytes = 1) => {
    tables.set(`key${++writes}`, Buffer.alloc(bytes))
    checkpoints.flushWrite()
    checkpoints.countPages(1)
  }
  const stamps = () => readWal(`${path}-wal`)?.headers.map((header) => header.stamp)
  /** The test takes the place of the helper thread. Returns the function that ends its part. */
  const beginCheckpoint = () => {
    const Worker = class {
      unref() {}
    } as never
    replacing(workerThreads, { Worker }, () => checkpoints.countPages(CHECKPOINT_PAGES))
    return (state: Parameters<CheckpointSide['end']>[0]) => {
      new CheckpointSide(shared).end(state)
      checkpoints.finishIfReady()
    }
  }
  return { path, db, other, flushes, checkpoints, write, stamps, beginCheckpoint }
}

test('a write is stamped once and marked after its flush, and an idle checkpoint starts a new log', (t) => {
  const { path, flushes, checkpoints, write, stamps } = open(t)
  const whole = sizeOf(path)
  write()
  const marked = sizeOf(path)
  write()
  t.deepEqual([flushes, stamps(), sizeOf(path)], [[false, true], [1], marked])
  checkpoints.makeWhole()
  t.deepEqual([sizeOf(path), stamps(), checkpoints.idleAt], [whole, [3], NEVER])
  write()
  t.deepEqual([isMarked(path), stamps()], [true, [3]])
  checkpoints.stop()
  t.deepEqual(stamps(), [3, 4])
})

test('each mark is flushed once, but not beside a running checkpoint', (t) => {
  const { path, other, checkpoints, write, stamps, beginCheckpoint } = open(t)
  let markFlushes = 0
  replacing(fs, { fdatasyncSync: () => void markFlushes++ }, () => {
    write()
    write()
    t.is(markFlushes, 1)
    const end = beginCheckpoint()
    other.exec('PRAGMA wal_checkpoint(PASSIVE)')
    write()
    checkpoints.finishIfReady()
    checkpoints.makeWhole()
    t.deepEqual([isMarked(path), markFlushes, checkpoints.idleAt < NEVER], [true, 1, true])
    end(Checkpoint.Made)
    t.deepEqual([isMarked(path), stamps()], [false, [3]])
    write()
    t.is(markFlushes, 2)
    const successor = new IncompleteMark(path)
    successor.set()
    successor.flush()
    t.is(markFlushes, 3, 'a mark that is found may not have been flushed')
  })
})

test('after a failed flush of the database, the log is repaired before the next checkpoint', (t) => {
  const fdatasyncSync = () => {
    throw new Error('EIO')
  }
  const failures: ((store: ReturnType<typeof open>) => void)[] = [
    ({ write }) => replacing(fs, { fdatasyncSync }, write),
    ({ write, beginCheckpoint }) => {
      write()
      beginCheckpoint()(Checkpoint.Failed)
    }
  ]
  for (const fail of failures) {
    const store = open(t)
    fail(store)
    t.is(store.flushes.length, 1)
    store.checkpoints.makeWhole()
    t.is(store.flushes.length, 2)
  }
})

test('a process that only reads leaves no stamp', (t) => {
  const { checkpoints, stamps } = open(t)
  checkpoints.stop()
  t.is(stamps(), undefined)
})

test('a checkpoint that a reader keeps partial restores the mark, and is repeated without further commits', (t) => {
  const { path, other, flushes, checkpoints, write } = open(t)
  const before = sizeOf(path)
  write(50_000)
  other.exec('BEGIN; SELECT count(*) FROM named')
  write()
  flushes.length = 0
  checkpoints.makeWhole()
  t.true(sizeOf(path) > before + 40_000, 'the copied pages lie where the mark was')
  t.true(isMarked(path))
  t.deepEqual(flushes, [false])
  const log = sizeOf(`${path}-wal`)
  checkpoints.makeWhole()
  t.is(sizeOf(`${path}-wal`), log)
  t.true(checkpoints.idleAt < NEVER)
  other.exec('COMMIT')
  checkpoints.makeWhole()
  t.deepEqual([isMarked(path), checkpoints.idleAt], [false, NEVER])
})

test('a checkpoint is repeated if another process holds the lock, but not after a failure', (t) => {
  const { path, db, other, flushes, checkpoints, write } = open(t)
  write()
  db.exec('PRAGMA busy_timeout = 0')
  other.exec('BEGIN IMMEDIATE')
  checkpoints.makeWhole()
  t.true(checkpoints.idleAt < NEVER)
  other.exec('COMMIT')
  db.exec('PRAGMA query_only = ON')
  checkpoints.makeWhole()
  t.deepEqual([isMarked(path), checkpoints.idleAt], [true, NEVER])
  db.exec('PRAGMA query_only = OFF')
  flushes.length = 0
  checkpoints.makeWhole()
  t.deepEqual([isMarked(path), flushes.length], [false, 1], 'the log is repaired first')
})

test('a checkpoint is repeated if another process is making one', (t) => {
  const { db, checkpoints, write } = open(t)
  write()
  const prepare = db.prepare.bind(db)
  db.prepare = (sql) => prepare(/wal_checkpoint/.test(sql) ? 'SELECT 1 AS busy, -1 AS log, -1 AS checkpointed' : sql)
  checkpoints.makeWhole()
  t.true(checkpoints.idleAt < NEVER)
})

test('a failed stamp leaves no transaction open', (t) => {
  const { db } = open(t)
  db.prepare = () => {
    throw new Error('EIO')
  }
  t.throws(() => stamp(db), { message: 'EIO' })
  t.throws(() => db.exec('ROLLBACK'), { message: /no transaction is active/ })
})

test('there is no mark beside an empty log, or in a thread whose files are closed at its end', (t) => {
  const truncated = open(t)
  truncated.write()
  truncated.other.exec('PRAGMA wal_checkpoint(TRUNCATE)')
  // As after a write that has found its key taken.
  truncated.checkpoints.flushWrite()
  t.false(isMarked(truncated.path))
  const nested = open(t, false)
  nested.write()
  t.false(isMarked(nested.path))
})

function closed(t: ExecutionContext): [path: string, wal: string] {
  const path = join(temporaryDirectory(t), 'seata.db')
  openDatabase(path).close()
  return [path, `${path}-wal`]
}

test('the empty log has the permissions of the database, and never replaces a log', (t) => {
  const [path, wal] = closed(t)
  chmodSync(path, 0o660)
  leaveEmptyWal(path)
  t.like(statSync(wal), { size: 0, mode: statSync(path).mode })
  writeFileSync(wal, 'in use')
  leaveEmptyWal(path)
  t.is(readFileSync(wal, 'utf8'), 'in use')
})

skipUnless(process.geteuid?.() === 0, 'needs root')('the empty log belongs to the owner of the database', (t) => {
  const [path, wal] = closed(t)
  chownSync(path, 1234, 2345)
  const { geteuid } = process
  try {
    for (const [user, isLeft] of [
      [0, true],
      [1234, true],
      [7, false]
    ] as const) {
      rmSync(wal, { force: true })
      process.geteuid = () => user
      leaveEmptyWal(path)
      t.is(existsSync(wal), isLeft)
      if (isLeft) t.like(statSync(wal), { uid: 1234, gid: 2345 })
    }
  } finally {
    process.geteuid = geteuid!
  }
})
