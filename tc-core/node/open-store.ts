// Lets a start wait for a store that does not answer, so that the processes of a site can be started in any order.
import type { Logger } from '../base/logger.ts'
import { type Clock, systemRuntime } from '../base/runtime.ts'
import type { StoreFailure } from '../base/store-failure.ts'
import { Abandoned } from '../replication/slot.ts'
import { failureOf, kindOfError, StoreUnavailable } from '../storage/common/port.ts'

export interface StoreWaitOptions {
  readonly logger: Logger
  /** Ends the wait: the last failure is thrown. */
  readonly signal?: AbortSignal | undefined
  /** Receives the reason before each retry. */
  readonly onRetry?: ((why: StoreFailure) => void) | undefined
  readonly clock?: Pick<Clock, 'timer'>
}

const PAUSE_MS = 500

/**
 * Retries `open`, which gives up after some seconds, until the store answers. Errors that waiting cannot solve are
 * thrown at once.
 */
export async function whenStoreAnswers<T>(
  open: () => Promise<T>,
  { logger, signal, onRetry, clock = systemRuntime }: StoreWaitOptions
): Promise<T> {
  for (;;) {
    try {
      return await open()
    } catch (error) {
      if (signal?.aborted || !isTemporary(error)) throw error
      logger.warn({ err: error }, 'the store does not answer: retrying')
      onRetry?.(failureOf(error))
      await pause(clock, signal)
      if (signal?.aborted) throw error
    }
  }
}

/** Ends early if the start is given up. */
function pause(clock: Pick<Clock, 'timer'>, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted) return resolve()
    const cancel = clock.timer(PAUSE_MS, end)
    signal?.addEventListener('abort', end)
    function end(): void {
      cancel()
      signal?.removeEventListener('abort', end)
      resolve()
    }
  })
}

/** Whether waiting can help: the store did not answer, stopped answering after it was opened, or is full or locked. */
function isTemporary(error: unknown): boolean {
  const kind = kindOfError(error)
  if (kind === 'full' || kind === 'locked') return true
  return error instanceof Error && (error.cause instanceof StoreUnavailable || error.cause instanceof Abandoned)
}
