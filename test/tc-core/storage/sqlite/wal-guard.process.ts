// The guard of SQLite's files as operators meet it: in commands, beside other programs, and in worker threads.
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import test, { type ExecutionContext } from 'ava'
import { openSqlite } from '../../../../tc-core/storage/sqlite/sqlite.ts'
import { findWalDamage } from '../../../../tc-core/storage/sqlite/wal-guard.ts'
import { runCommand } from '../../../support/command.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { longTest } from '../../../support/long-test.ts'
import { NodeProgram } from '../../../support/processes.ts'
import { withPrograms } from '../../../support/skip.ts'
import { commitsIn, type Files, filesIn, folderWith, runSession, sessionCommand, WRITES } from './folder.ts'

const [DB, WAL] = ['seata.db', 'seata.db-wal'] as const

let saved: Record<'killed' | 'stopped' | 'later', Files> | undefined

/** One store: killed with half of its commits only in the log, then stopped, and killed again after more commits. */
function foldersOf(t: ExecutionContext) {
  if (saved) return saved
  const folder = temporaryDirectory(t)
  const after = (...steps: string[]) => runSession(folder, steps)
  const killed = after('write', 'checkpoint', 'write', 'kill')
  saved = { killed, stopped: after('write', 'stop'), later: after('write', 'kill') }
  return saved
}

const flipped = (bytes: Buffer, at: number) => Buffer.from(bytes).fill(bytes[at]! ^ 1, at, at + 1)
const commitsOf = (folder: string) => openSqlite(folder).then(commitsIn)
const sqlite3 = (folder: string, sql = 'SELECT count(*) FROM named') =>
  execFileSync('sqlite3', [join(folder, DB), sql], { encoding: 'utf8' })

test.serial('all commands refuse what a start refuses, and no file changes until the loss is accepted', async (t) => {
  const { killed, stopped, later } = foldersOf(t)
  const log = killed[WAL]!
  const cases: [Files, RegExp, kept: number][] = [
    [{ ...killed, [WAL]: undefined }, /seata.db-wal is missing/, WRITES],
    [{ ...killed, [WAL]: flipped(log, 20) }, /seata.db-wal is damaged/, WRITES],
    // That frame belongs to the second write after the checkpoint.
    [{ [DB]: killed[DB], [WAL]: flipped(log, 32 + 7 * 4120 + 100) }, /is damaged after its frame 7/, WRITES + 1],
    [{ ...killed, [DB]: stopped[DB] }, /seata.db-wal does not belong/, 3 * WRITES],
    [{ ...later, [DB]: killed[DB] }, /seata.db-wal does not belong/, WRITES],
    [{ ...killed, [DB]: Buffer.of() }, /seata.db is missing or empty/, 0],
    [{ ...stopped, [DB]: undefined }, /seata.db is missing or empty/, 0]
  ]
  const check = async ([files, message, kept]: (typeof cases)[number]) => {
    const folder = folderWith(t, files)
    const before = filesIn(folder)
    const env = { SEATA_KV: `sqlite:${folder}` }
    await t.throwsAsync(commitsOf(folder), { message })
    await t.throwsAsync(runCommand(['start', '--check', '--port', '0', '--http-port', '0'], env), { message })
    const backup = runCommand(['backup', join(temporaryDirectory(t), 'backup')], env)
    await t.throwsAsync(backup, { message: files[DB] ? message : /has no store/ })
    const accept = (answer: string) => runCommand(['accept-loss'], env, async () => answer)
    await t.throwsAsync(accept('no'))
    t.deepEqual(filesIn(folder), before)
    t.regex((await accept('yes')).join(), RegExp(`${message.source}.*The loss is accepted`, 's'))
    t.is(await commitsOf(folder), kept, message.source)
  }
  await Promise.all(cases.map(check))
})

withPrograms(['sqlite3'])('a folder opens again and again, also if sqlite3 has opened and closed it', async (t) => {
  const { killed, stopped } = foldersOf(t)
  for (const [files, commits] of [
    [killed, 2 * WRITES],
    [stopped, 3 * WRITES]
  ] as const) {
    for (const sql of [undefined, 'VACUUM']) {
      const folder = folderWith(t, files)
      sqlite3(folder, sql)
      t.deepEqual(readdirSync(folder), [DB])
      t.deepEqual([await commitsOf(folder), await commitsOf(folder)], [commits, commits])
    }
  }
  const incomplete = folderWith(t, { [DB]: killed[DB] })
  sqlite3(incomplete)
  await t.throwsAsync(commitsOf(incomplete), { message: /seata.db-wal is missing/ })
})

test.serial('a store is never refused while another process writes to it and makes checkpoints', async (t) => {
  const folder = folderWith(t, foldersOf(t).stopped)
  const steps = Array(20).fill(['write', 'grow', 'checkpoint']).flat()
  const writer = new NodeProgram(t, sessionCommand(folder, [...steps, 'stop']).slice(1))
  const found = new Set<string | null>()
  while (writer.child.exitCode === null) {
    found.add(findWalDamage(join(folder, DB)))
    await new Promise(setImmediate)
  }
  t.deepEqual([writer.child.exitCode, ...found], [0, null])
})

withPrograms(['sqlite3'])("a worker thread that ends leaves SQLite's locks to the others", async (t) => {
  const folder = temporaryDirectory(t)
  const storage = await openSqlite(folder)
  t.teardown(storage.close)
  const program = `import(${JSON.stringify(import.meta.resolve('../../../../tc-core/storage/sqlite/sqlite.ts'))})
    .then(({ openSqlite }) => openSqlite(${JSON.stringify(folder)}))
    .then((storage) => storage.lane('0').set('theirs', Buffer.of(1)).then(storage.close))`
  await once(new Worker(program, { eval: true }), 'exit')
  // Without those locks, sqlite3 would take itself for the last user, and delete the log and its index.
  t.is(sqlite3(folder), '1\n')
  t.deepEqual(readdirSync(folder), [DB, 'seata.db-shm', WAL])
  await storage.lane('0').set('ours', Buffer.of(1))
  t.is(sqlite3(folder), '2\n')
})

longTest('a write-ahead log of more than 2 GiB opens', async (t) => {
  const folder = folderWith(t, foldersOf(t).killed)
  truncateSync(join(folder, WAL), 2 ** 31 + 4_096)
  t.is(await commitsOf(folder), 2 * WRITES)
})

test.serial('an idle store does not need its write-ahead log', async (t) => {
  const files = runSession(temporaryDirectory(t), ['write', 'idle', 'kill'])
  const log = files[WAL]!
  const cut = [0, 4_096, 50_000].map((bytes) => log.subarray(0, bytes))
  for (const harmed of [undefined, ...cut, flipped(log, 20), flipped(log, 30_000)])
    t.is(await commitsOf(folderWith(t, { ...files, [WAL]: harmed })), WRITES)
})

test.serial('a malformed file is named with the next step', async (t) => {
  const file = foldersOf(t).stopped[DB]!
  // The second place is in the index of the logs' names.
  for (const at of [100, file.lastIndexOf('log:e:')]) {
    const message = /malformed.*seata.db is damaged.*restore a backup/
    await t.throwsAsync(commitsOf(folderWith(t, { [DB]: flipped(file, at) })), { message })
  }
})
