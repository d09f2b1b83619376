// Each skipped test has its reason in its title, so that the CI scripts can count the skips by reason.
import { spawnSync } from 'node:child_process'
import test, { type Implementation } from 'ava'

export type Declare = typeof test.serial.skip

const skipping = new WeakSet<Declare>()

/** Returns `declare` if the condition holds. If `declare` skips its tests anyway, they keep that reason. */
export function skipUnless(condition: unknown, reason: string, declare: Declare = test.serial): Declare {
  if (condition || skipping.has(declare)) return declare
  const skip = ((title: string, implementation: Implementation<[]>) =>
    test.serial.skip(`${title} (skipped: ${reason})`, implementation)) as Declare
  skipping.add(skip)
  return skip
}

export const isInstalled = (program: string): boolean => spawnSync('sh', ['-c', `command -v ${program}`]).status === 0

/** Skips tests whose programs are missing. The CI scripts count such a skip as a failure. */
export function withPrograms(programs: readonly string[], declare?: Declare): Declare {
  const missing = programs.filter((program) => !isInstalled(program))
  return skipUnless(missing.length === 0, `missing program ${missing.join(', ')}`, declare)
}
