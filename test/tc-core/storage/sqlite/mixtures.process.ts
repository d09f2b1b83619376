// The table of what careless copies can put into a folder. The database and its write-ahead log are each current,
// older, newer, empty or missing, after a clean stop, a kill or a power cut. Each mixture opens with all commits, or is
// refused with its files untouched. The only exceptions are the losses that docs/reference/stores.md names.
import { hash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import test, { type ExecutionContext } from 'ava'
import { openReadOnly } from '../../../../tc-core/storage/sqlite/read-only.ts'
import { openSqlite } from '../../../../tc-core/storage/sqlite/sqlite.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { skipUnless } from '../../../support/skip.ts'
import { Disk } from '../crash/disk.ts'
import { canTrace, play, trace } from '../crash/trace.ts'
import { commitsIn, type Files, filesIn, folderWith, runSession, sessionCommand, WRITES } from './folder.ts'

const [DB, WAL, INDEX] = ['seata.db', 'seata.db-wal', 'seata.db-shm'] as const

interface Moment {
  readonly name: string
  readonly files: Files
  /** How many had been confirmed. */
  readonly commits: number
}

const EMPTY: Moment = { name: 'empty', files: { [DB]: Buffer.of(), [WAL]: Buffer.of() }, commits: 0 }
const MISSING: Moment = { name: 'missing', files: {}, commits: 0 }

/** Each runs the steps in a folder, ends the process in its way, and returns the files that are left. */
const ENDS = {
  'a clean stop': (folder: string, steps: string[]) => runSession(folder, [...steps, 'stop']),
  'a kill': (folder: string, steps: string[]) => runSession(folder, [...steps, 'kill']),
  'a power cut': (folder: string, steps: string[]): Files => {
    // This disk keeps nothing that was not flushed.
    const disk = new Disk({ next: () => 0, below: () => 0, pick: (list) => list[0]! })
    for (const [name, bytes] of Object.entries(filesIn(folder))) disk.append(`/${name}`, bytes!, true)
    disk.endFlush(0, '', true)
    for (const step of trace(sessionCommand(folder, [...steps, 'kill']), folder).steps)
      if (step.kind !== 'say') play(step, disk)
    return Object.fromEntries(Array.from(disk.cut(), ([path, bytes]) => [path.slice(1), bytes ?? undefined]))
  }
}

/** Continues from a moment. A step with a capital letter copies the folder, and the last one names the end. */
function momentsAfter(t: ExecutionContext, from: Moment, script: string[], end: keyof typeof ENDS): Moment[] {
  const copies = temporaryDirectory(t)
  const isName = (step: string) => /^[A-Z]/.test(step)
  const steps = script.slice(0, -1).map((step) => (isName(step) ? `copy=${join(copies, step)}` : step))
  const left = ENDS[end](folderWith(t, from.files), steps)
  let { commits } = from
  return script.flatMap((step, i) => {
    if (step === 'write') commits += WRITES
    return isName(step) ? { name: step, commits, files: i < steps.length ? filesIn(join(copies, step)) : left } : []
  })
}

const FIRST = ['write', 'write', 'Older, busy', 'write', 'idle', 'Older, idle', 'write', 'Older, stopped']
const SECOND = [
  'write',
  'Older, before a checkpoint',
  'write',
  'checkpoint',
  'write',
  'Older, just',
  'write',
  'Current'
]
const THIRD = ['write', 'Newer, just', 'checkpoint', 'write', 'Newer, after a checkpoint', 'write', 'Newer, stopped']

const pagesOf = (db: Buffer | undefined) => db?.subarray(0, db.length - (db.length % 4096))

/**
 * The losses without evidence, by the words of the guarantees. Each returns the commits that such a folder must still
 * have, or null if it does not apply.
 */
const EXCUSES: Record<string, (db: Moment, log: Moment) => number | null> = {
  'Both files are gone': (db, log) => (!db.files[DB]?.length && !log.files[WAL] ? 0 : null),
  'The folder was reset to an older state': (db, log) => {
    const needsNoLog = /idle/.test(db.name) || db.files[WAL]?.length === 0
    return db.commits > 0 && needsNoLog && !log.files[WAL]?.length ? db.commits : null
  },
  'The log has lost its end': (db, log) =>
    log.commits > 0 && log.files[WAL]?.length && isDeepStrictEqual(pagesOf(db.files[DB]), pagesOf(log.files[DB]))
      ? log.commits
      : null
}

/** The number of commits, 'refused', or what has gone wrong. */
async function outcomeOf(t: ExecutionContext, files: Files): Promise<number | string> {
  const folder = folderWith(t, files)
  const before = filesIn(folder)
  const isUntouched = () => isDeepStrictEqual(filesIn(folder), before)
  const refusal = ({ message }: Error) => (/seata.db.*accept-loss/.test(message) && isUntouched() ? 'refused' : message)
  const read = await (async () => {
    const storage = openReadOnly(folder)
    return storage && commitsIn(storage)
  })().catch(refusal)
  if (!isUntouched()) return 'changed by a read-only open'
  const started = await openSqlite(folder).then(commitsIn).catch(refusal)
  const needsWrite = !files[DB]?.length || (files[WAL]?.length && !files[INDEX])
  const agrees = read === (needsWrite && started !== 'refused' ? null : started)
  return agrees ? started : `${started}, but read-only ${read}`
}

/** Many mixtures have the same bytes. */
const outcomes = new Map<string, number | string>()
let first: Moment[] | undefined

for (const end of Object.keys(ENDS) as (keyof typeof ENDS)[]) {
  const declare = skipUnless(end !== 'a power cut' || canTrace(), 'needs the right to run strace')
  declare(`after ${end}, each mixture of files opens whole, or is refused and left as it is`, async (t) => {
    first ??= momentsAfter(t, MISSING, FIRST, 'a clean stop')
    const second = momentsAfter(t, first.at(-1)!, SECOND, end)
    const current = second.at(-1)!
    const moments = [...first, ...second, ...momentsAfter(t, current, THIRD, 'a clean stop')]
    const faults: string[] = []
    const excused = new Set<string>()
    for (const db of [...moments, EMPTY, MISSING]) {
      for (const log of [...moments, EMPTY, MISSING]) {
        const files = { [DB]: db.files[DB], [WAL]: log.files[WAL], [INDEX]: log.files[INDEX] }
        const id = Object.values(files).map((bytes) => bytes && hash('sha1', bytes))
        const outcome = outcomes.get(id.join()) ?? (await outcomeOf(t, files))
        outcomes.set(id.join(), outcome)
        const isHealthy = db === log && moments.includes(db)
        const isWhole = outcome === Math.max(current.commits, db.commits, log.commits)
        if (isHealthy ? outcome === db.commits : isWhole || outcome === 'refused') continue
        const excuse = Object.keys(EXCUSES).find((name) => EXCUSES[name]!(db, log) === outcome)
        if (excuse && !isHealthy) excused.add(excuse)
        else faults.push(`database: ${db.name} (${db.commits}); log: ${log.name} (${log.commits}): ${outcome}`)
      }
    }
    t.deepEqual(faults, [])
    t.deepEqual([...excused].sort(), Object.keys(EXCUSES).sort(), 'each excuse is needed')
  })
}

test('the manual names each loss that is excused', (t) => {
  const page = readFileSync(join(import.meta.dirname, '../../../../docs/reference/stores.md'), 'utf8')
  for (const excuse of Object.keys(EXCUSES)) t.true(page.includes(excuse), excuse)
})
