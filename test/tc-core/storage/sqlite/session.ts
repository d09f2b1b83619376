// A program that uses an SQLite store in the main thread, as a server does: `node session.ts FOLDER STEP…`.
// It continues the numbered writes that the folder has. CHECKOUT names the folder of another release to use.
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { openSqlite } from '../../../../tc-core/storage/sqlite/sqlite.ts'
import { eventually } from '../../../support/eventually.ts'
import { KEPT, keyOf, LAST, valueAt, WRITES } from './folder.ts'

const CHECKPOINT_PAGES = 1_000

const [folder = '', ...steps] = process.argv.slice(2)
const { CHECKOUT } = process.env
const storage = CHECKOUT
  ? await (await import(join(CHECKOUT, 'tc-core/storage/open.ts'))).openStorage(`sqlite:${folder}`)
  : await openSqlite(folder, CHECKPOINT_PAGES)
const lane = storage.lane('0')
let last = Number(await lane.get(LAST))

async function checkpointAfter(cause: () => unknown) {
  const before = storage.flushes
  await cause()
  await eventually(() => storage.flushes >= before + 4, 'a checkpoint')
  // The thread answers when it has finished the checkpoint.
  await lane.get(LAST)
}

const STEPS: Record<string, (argument: string) => unknown> = {
  // Old records are deleted, as in a log, so that the size of the database says little about its age.
  write: async () => {
    for (const end = last + WRITES; last < end;) {
      const deleted = ++last > KEPT ? [keyOf(last - KEPT)] : []
      await Promise.all([
        lane.set(keyOf(last), valueAt(last)),
        lane.delete(deleted),
        lane.set(LAST, Buffer.from(String(last)))
      ])
    }
  },
  grow: () => lane.set(`large${last}`, Buffer.alloc(50_000)),
  // Each deleted key counts as a page, even if it does not exist.
  checkpoint: () => checkpointAfter(() => lane.delete(Array(CHECKPOINT_PAGES).fill('nothing'))),
  idle: () => checkpointAfter(() => {}),
  copy: (target) => cpSync(folder, target, { recursive: true }),
  stop: () => storage.close(),
  kill: () => process.kill(process.pid, 'SIGKILL')
}

for (const step of steps) {
  const [name = '', argument = ''] = step.split('=')
  await STEPS[name]!(argument)
}
