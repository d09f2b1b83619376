// Limits the time that a step of a stop may take.

import type { Logger } from '../../tc-core/base/logger.ts'
import { systemRuntime } from '../../tc-core/base/runtime.ts'
import { withDeadline } from '../../tc-core/base/timing.ts'

/** Resolves when `work` has ended, with or without an error, and after `ms` at the latest. */
export async function withTimeout(ms: number, what: string, work: Promise<unknown>, logger: Logger): Promise<void> {
  const done = work.catch((error: unknown) => logger.warn({ err: error }, `${what} failed`))
  await withDeadline(systemRuntime, ms, done, () => logger.warn({ ms }, `${what} took too long and was abandoned`))
}
