// Limits the time that a step of a stop may take.
import type { Logger } from '../../tc-core/base/logger.ts'

/** Resolves when `work` has ended, with or without an error, and after `ms` at the latest. */
export async function withTimeout(ms: number, what: string, work: Promise<unknown>, logger: Logger): Promise<void> {
  let timer: NodeJS.Timeout | undefined
  const late = new Promise<void>((resolve) => {
    timer = setTimeout(() => {
      logger.warn({ ms }, `${what} took too long and was abandoned`)
      resolve()
    }, ms)
  })
  const done = work.catch((error: unknown) => logger.warn({ err: error }, `${what} failed`))
  await Promise.race([done, late]).finally(() => clearTimeout(timer))
}
