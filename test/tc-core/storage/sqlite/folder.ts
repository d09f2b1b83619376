// The data of session.ts, and the files of its folder.
import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Storage } from '../../../../tc-core/storage/common/port.ts'
import { COMPILE_CACHE } from '../../../support/compile-cache.ts'
import type { TestContext } from '../../../support/context.ts'
import { temporaryDirectory } from '../../../support/directory.ts'

/** The commits of each step `write`. */
export const WRITES = 10
/** Only so many of the newest records stay. */
export const KEPT = 8
export const LAST = 'last'
export const keyOf = (n: number) => `log:e:${String(n).padStart(14, '0')}`
export const valueAt = (n: number) => Buffer.alloc(1_500, `${n}.`)

export const sessionCommand = (folder: string, steps: readonly string[]) => [
  process.execPath,
  join(import.meta.dirname, 'session.ts'),
  folder,
  ...steps
]

/**
 * Returns the files that the session leaves.
 * @param checkout of another release
 */
export function runSession(folder: string, steps: readonly string[], checkout?: string): Files {
  const [program, ...args] = sessionCommand(folder, steps)
  const env = { NODE_COMPILE_CACHE: COMPILE_CACHE, ...process.env, CHECKOUT: checkout }
  const { status, signal, stderr } = spawnSync(program!, args, { env, encoding: 'utf8' })
  if (steps.at(-1) === 'kill' ? signal !== 'SIGKILL' : status !== 0) throw new Error(stderr)
  return filesIn(folder)
}

/** How many commits the store has. Rejects if its records do not fit that number. Closes the store. */
export async function commitsIn(storage: Storage): Promise<number> {
  try {
    const lane = storage.lane('0')
    const last = Number(await lane.get(LAST))
    const values = await lane.getMany(Array.from({ length: last + 2 * WRITES }, (_, n) => keyOf(n)))
    for (const [n, value] of values.entries()) {
      const isKept = n > 0 && n > last - KEPT && n <= last
      if (isKept ? !value?.equals(valueAt(n)) : value) throw new Error(`record ${n} is wrong after ${last} commits`)
    }
    return last
  } finally {
    await storage.close()
  }
}

/** Contents by name. Undefined: the file is missing. */
export type Files = Record<string, Buffer | undefined>

export const filesIn = (folder: string): Files =>
  Object.fromEntries(readdirSync(folder).map((name) => [name, readFileSync(join(folder, name))]))

export function folderWith(t: TestContext, files: Files): string {
  const folder = temporaryDirectory(t)
  for (const [name, bytes] of Object.entries(files)) if (bytes) writeFileSync(join(folder, name), bytes)
  return folder
}
