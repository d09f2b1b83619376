// Deadlines for asynchronous work, and pauses between retries.
import type { Clock } from './runtime.ts'

/**
 * Settles like `work`, unless that takes longer than `ms`: then with what `onTimeout` returns or throws. The work is
 * not cancelled, and its later result or failure is ignored. No timer is left behind.
 */
export function withDeadline<T, Late = undefined>(
  clock: Pick<Clock, 'timer'>,
  ms: number,
  work: Promise<T>,
  onTimeout?: () => Late
): Promise<T | Late> {
  return new Promise((resolve, reject) => {
    const cancel = clock.timer(ms, () => {
      try {
        resolve(onTimeout?.() as Late)
      } catch (error) {
        reject(error)
      }
    })
    work.finally(cancel).then(resolve, reject)
  })
}

/**
 * The pause after this many failures in a row (ms): none without a failure, `firstMs` after one, then twice as long
 * each time, up to `maxMs`.
 */
export function backoff(failures: number, firstMs: number, maxMs: number): number {
  return failures < 1 ? 0 : Math.min(firstMs * 2 ** (failures - 1), maxMs)
}

/** Resolves after `ms`, or as soon as the signal is aborted. */
export function pause(clock: Pick<Clock, 'timer'>, ms: number, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve()
  const { promise, resolve } = Promise.withResolvers<void>()
  const abort = () => resolve()
  signal.addEventListener('abort', abort)
  return withDeadline(clock, ms, promise).finally(() => signal.removeEventListener('abort', abort))
}
