// Each rule of the guard, on files that SQLite has written. mixtures.process.ts tries them on whole stores.
import { existsSync, mkdirSync, readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import sqlite, { DatabaseSync } from 'node:sqlite'
import test, { type ExecutionContext } from 'ava'
import { IncompleteMark, stamp } from '../../../../tc-core/storage/sqlite/evidence.ts'
import { acceptWalDamage, findWalDamage, refuseWalDamage } from '../../../../tc-core/storage/sqlite/wal-guard.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { skipUnless } from '../../../support/skip.ts'
import { folderWith } from './folder.ts'

const [HEADER, FRAME] = [32, 24 + 4096]
const frameAt = (n: number) => HEADER + n * FRAME

/** An open database whose log is empty. Each `write` is a commit of one frame. */
function open(t: ExecutionContext, settings = '') {
  const path = join(temporaryDirectory(t), 'seata.db')
  const db = new DatabaseSync(path)
  t.teardown(() => db.close())
  db.exec(
    `${settings}; PRAGMA synchronous = OFF; PRAGMA journal_mode = WAL; CREATE TABLE t (v); INSERT INTO t VALUES (0)`
  )
  const checkpoint = (mode = 'PASSIVE') => db.exec(`PRAGMA wal_checkpoint(${mode})`)
  checkpoint('TRUNCATE')
  return {
    path,
    db,
    checkpoint,
    write: (commits = 1) => db.exec('UPDATE t SET v = v + 1 WHERE rowid = 1;'.repeat(commits)),
    grow: () => db.exec('INSERT INTO t VALUES (zeroblob(20000))'),
    mark: () => new IncompleteMark(path).set(),
    file: () => readFileSync(path),
    wal: () => readFileSync(`${path}-wal`)
  }
}

const pathWith = (t: ExecutionContext, db?: Buffer, wal?: Buffer) =>
  join(folderWith(t, { 'seata.db': db, 'seata.db-wal': wal }), 'seata.db')
const damageOf = (t: ExecutionContext, db?: Buffer, wal?: Buffer) => findWalDamage(pathWith(t, db, wal)) ?? 'none'
const flipped = (bytes: Buffer, at: number) => Buffer.from(bytes).fill(bytes[at]! ^ 1, at, at + 1)

test('a marked database needs a log with a sound header and room for a frame', (t) => {
  const { write, mark, file, wal } = open(t)
  write()
  const whole = file()
  mark()
  const twice = Buffer.concat([file(), file().subarray(whole.length)])
  const useless = [
    wal().subarray(0, 20),
    wal().subarray(0, frameAt(1) - 1),
    ...[0, 12, 24, 28].map((at) => flipped(wal(), at))
  ]
  for (const marked of [file(), twice]) {
    t.is(damageOf(t, marked, wal()), 'none')
    for (const log of [undefined, Buffer.of()]) t.regex(damageOf(t, marked, log), /seata.db-wal is missing, and had/)
    for (const log of useless) t.regex(damageOf(t, marked, log), /seata.db-wal is damaged, and had/)
  }
  for (const log of [undefined, Buffer.of(), ...useless]) t.is(damageOf(t, whole, log), 'none')
  t.is(damageOf(t, Buffer.concat([whole, Buffer.of(1)])), 'none', 'other bytes are no mark')
})

test('a log without its index is refused if more commits follow a damaged frame than a power cut explains', (t) => {
  const { write, grow, file, wal } = open(t)
  write(10)
  const damagedIn = (frame: number, at = 100) => damageOf(t, file(), flipped(wal(), frameAt(frame) + at))
  for (const at of [0, 16, 20, 100]) t.regex(damagedIn(5, at), /is damaged after its frame 5$/)
  t.regex(damagedIn(0), /is damaged after its frame 0$/)
  t.regex(damagedIn(4, 8), /is damaged after its frame 4$/)
  t.is(damagedIn(6), 'none')
  grow()
  t.is(damagedIn(7), 'none', 'commits count, and not frames')
})

test('frames from before the last checkpoint are no damage, and do not continue the log', (t) => {
  const { write, checkpoint, file, wal } = open(t)
  write(10)
  const old = wal().subarray(frameAt(0), frameAt(1))
  checkpoint()
  write()
  t.is(damageOf(t, file(), wal()), 'none')
  t.is(damageOf(t, file(), flipped(wal(), frameAt(0) + 100)), 'none', 'a power cut in the first commit')
  write(5)
  const shifted = Buffer.concat([wal().subarray(0, frameAt(1)), old, wal().subarray(frameAt(1))])
  t.regex(damageOf(t, file(), shifted), /is damaged after its frame 1$/)
})

test('a log is read in both orders of bytes', (t) => {
  const { write, mark, file, wal } = open(t)
  write(6)
  mark()
  for (const [magic, read] of [
    [0x82, 'readInt32LE'],
    [0x83, 'readInt32BE'],
    [0x84, 'readInt32BE']
  ] as const) {
    const log = wal().fill(magic, 3, 4)
    let [a, b] = [0, 0]
    const sum = (bytes: Buffer, to: number) => {
      for (let at = 0; at < bytes.length; at += 8) {
        a = (a + bytes[read](at) + b) | 0
        b = (b + bytes[read](at + 4) + a) | 0
      }
      log.writeInt32BE(b, log.writeInt32BE(a, to))
    }
    sum(log.subarray(0, 24), 24)
    for (let at = HEADER; at < log.length; at += FRAME)
      sum(Buffer.concat([log.subarray(at, at + 8), log.subarray(at + 24, at + FRAME)]), at + 16)
    t.regex(damageOf(t, file(), log), magic === 0x84 ? /is damaged, and had/ : /^none$/)
  }
})

test('a log shows that there was a database', (t) => {
  const { write, wal } = open(t)
  write()
  for (const db of [undefined, Buffer.of()]) {
    t.is(damageOf(t, db), 'none')
    for (const log of [wal(), Buffer.of()]) t.regex(damageOf(t, db, log), /seata.db is missing or empty/)
  }
})

for (const start of [0, 2 ** 31 - 3]) {
  test(`stamps from ${start} on tie a log to the database before it, and to those that its checkpoints leave`, (t) => {
    const { db, write, checkpoint, file, wal } = open(t, `PRAGMA application_id = ${start}`)
    const files = [file()]
    const logs = [0, 1, 2].map(() => {
      stamp(db)
      write()
      stamp(db)
      checkpoint()
      files.push(file())
      return wal()
    })
    for (const [n, log] of logs.entries())
      for (const [m, bytes] of files.entries())
        t.regex(damageOf(t, bytes, log), m === n || m === n + 1 ? /^none$/ : /does not belong to .*: it has the stamp/)
    const expected = `it has the stamp ${start + 2}, and the database ${(start + 4) | 0}`
    t.true(damageOf(t, files[2], logs[0]).endsWith(expected))
  })
}

test('without stamps, a log is refused if the database has grown since', (t) => {
  const { write, grow, checkpoint, file, wal } = open(t)
  write()
  const [small, old] = [file(), wal()]
  grow()
  t.is(damageOf(t, small, wal()), 'none')
  checkpoint()
  t.is(damageOf(t, file(), wal()), 'none')
  t.regex(damageOf(t, file(), old), /does not belong to .*: it is for 2 pages, and the database has 6$/)
  grow()
  t.is(damageOf(t, file(), wal().subarray(0, frameAt(3))), 'none', 'a kill in the first commit')
})

test('a database in the middle of a checkpoint is not refused', (t) => {
  const { db, grow, checkpoint, file, wal } = open(t)
  const { length } = file()
  stamp(db)
  grow()
  checkpoint()
  t.is(damageOf(t, file().subarray(0, length), wal()), 'none')
})

type Change = (store: ReturnType<typeof open>, old: DatabaseSync) => unknown
const CHANGES: [name: string, settings: string, Change][] = [
  ['a VACUUM', '', ({ db }) => db.exec('DELETE FROM t; VACUUM')],
  ['auto_vacuum', 'PRAGMA auto_vacuum = FULL', ({ db }) => db.exec('DELETE FROM t')],
  ['a restore in place', '', ({ path }, old) => sqlite.backup(old, path)]
]

for (const [name, settings, change] of CHANGES) {
  test.serial(`${name} is not refused, before or after the next checkpoint`, async (t) => {
    const store = open(t, settings)
    const { db, grow, checkpoint, file, wal } = store
    const old = new DatabaseSync(pathWith(t, file()))
    t.teardown(() => old.close())
    grow()
    stamp(db)
    stamp(db)
    checkpoint()
    await change(store, old)
    t.is(damageOf(t, file(), wal()), 'none')
    checkpoint()
    t.is(damageOf(t, file(), wal()), 'none')
  })
}

test('evidence counts only if a second look finds the same', (t) => {
  const { db, checkpoint, file, wal } = open(t)
  stamp(db)
  const old = wal()
  const newer = [0, 1].map(() => {
    stamp(db)
    checkpoint()
    return file()
  })
  for (const next of [
    (path: string) => truncateSync(`${path}-wal`),
    (path: string) => writeFileSync(path, newer[1]!)
  ]) {
    const path = pathWith(t, newer[0], old)
    // Each look at the database ends with `close`. Another process writes just then.
    const { close } = DatabaseSync.prototype
    DatabaseSync.prototype.close = function () {
      close.call(this)
      next(path)
    }
    try {
      t.is(findWalDamage(path), null)
    } finally {
      DatabaseSync.prototype.close = close
    }
  }
})

test('a refusal names the way out, and accepting the loss deletes only a log that is not the own one', (t) => {
  const { db, write, checkpoint, file, wal } = open(t)
  const oldFile = file()
  stamp(db)
  const old = wal()
  stamp(db)
  checkpoint()
  write(10)
  stamp(db)
  const cases = [
    { path: pathWith(t, oldFile, wal()), advice: /Keep that log, which is the newer file/, keepsLog: false },
    { path: pathWith(t, undefined, wal()), advice: /empty the folder/, keepsLog: false },
    { path: pathWith(t, file(), old), advice: /cleanly stopped server, delete seata.db-wal/, keepsLog: false },
    {
      path: pathWith(t, file(), flipped(wal(), frameAt(3))),
      advice: /that file as it was\. Otherwise/,
      keepsLog: true
    },
    { path: pathWith(t, file(), wal()), advice: null, keepsLog: true }
  ]
  for (const { path, advice, keepsLog } of cases) {
    if (advice)
      t.like(
        t.throws(() => refuseWalDamage(path), { message: advice }),
        { kind: 'data' }
      )
    else refuseWalDamage(path)
    acceptWalDamage(path)
    t.is(existsSync(`${path}-wal`), keepsLog)
  }
})

test('a log that cannot be read is not taken for a missing one', (t) => {
  const path = pathWith(t, open(t).file())
  mkdirSync(`${path}-wal`)
  t.throws(() => findWalDamage(path), { code: 'EISDIR' })
})

skipUnless(existsSync('/proc/locks'), 'needs Linux')("the guard keeps the locks of this process's connections", (t) => {
  const { path, write } = open(t)
  write()
  const isLocked = (file: string) => readFileSync('/proc/locks', 'utf8').includes(`:${statSync(file).ino} `)
  t.is(findWalDamage(path), null)
  t.deepEqual([isLocked(path), isLocked(`${path}-shm`)], [true, true])
})
