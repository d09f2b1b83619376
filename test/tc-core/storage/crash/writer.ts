// The recorded program. It writes, overwrites and deletes like a log, reports acknowledged writes in a separate file, and repeats failed calls.
// `node writer.ts URL ACKNOWLEDGED RECORDS SEED` continues where the last run ended. It is killed in the middle of writes.
import { openSync, readFileSync, writeSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { SeataError } from '../../../../tc-core/base/errors.ts'
import { type Lane, StorageError } from '../../../../tc-core/storage/common/port.ts'
import { openStorage } from '../../../../tc-core/storage/open.ts'
import { openSqlite } from '../../../../tc-core/storage/sqlite/sqlite.ts'
import { random } from '../../core/random.ts'
import { Acknowledged, bytesOf, HINT, keyOf } from './records.ts'

/** Pages of SQLite's log between two checkpoints: few, so that a short run has many checkpoints. */
const CHECKPOINT_PAGES = 60
const AT_ONCE = 4
/** Number of records that are kept; older ones are deleted in batches. */
const KEPT = 60
const DELETED_AT_ONCE = 20

const [url = '', acknowledged = '', records = '', seed = ''] = process.argv.slice(2)
const r = random(Number(seed))
const file = openSync(acknowledged, 'a')
const before = new Acknowledged(readFileSync(acknowledged, 'utf8'))
const say = (line: string) => writeSync(file, `${line}\n`)

/** Repeats until it succeeds. */
async function persist<T>(work: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await work()
    } catch (error) {
      if (!(error instanceof StorageError || error instanceof SeataError)) throw error
      await sleep(1)
    }
  }
}

async function write(lane: Lane, i: number): Promise<void> {
  const value = bytesOf(i)
  const wrote = await persist(() => lane.setIfAbsent(keyOf(i), value))
  if (!wrote && !(await persist(() => lane.get(keyOf(i))))?.equals(value)) throw new Error(`record ${i} is another's`)
  say(`wrote ${i}`)
}

async function trim(lane: Lane, from: number): Promise<void> {
  const keys = Array.from({ length: DELETED_AT_ONCE }, (_, n) => keyOf(from + n))
  say(`deletes ${from} ${from + DELETED_AT_ONCE}`)
  await persist(() => lane.delete(keys))
  say(`deleted ${from} ${from + DELETED_AT_ONCE}`)
}

const open = () =>
  persist(() => (url.startsWith('sqlite:') ? openSqlite(url.slice(7), CHECKPOINT_PAGES) : openStorage(url)))

let storage = await open()
let next = before.next
let { deleted } = before
const end = next + Number(records)
while (next < end) {
  const lane = storage.lane('0')
  const count = 1 + r.below(AT_ONCE)
  await Promise.all(Array.from({ length: count }, () => write(lane, next++)))
  if (r.next() < 0.1) {
    await persist(() => lane.set(HINT, Buffer.from(String(next))))
    say(`hint ${next}`)
  }
  if (next - deleted > KEPT + DELETED_AT_ONCE) {
    await trim(lane, deleted)
    deleted += DELETED_AT_ONCE
  }
  if (r.next() < 0.005) {
    await storage.close()
    storage = await open()
  }
}
for (let i = 0; i < AT_ONCE; i++) void write(storage.lane('0'), next + i)
setImmediate(() => process.kill(process.pid, 'SIGKILL'))
