// Reports the progress of a replica that has much to read at its start, and gives other work a chance to run meanwhile.

import type { Logger } from '../../base/logger.ts'
import type { Clock } from '../../base/runtime.ts'
import type { LogContext } from '../../replication/context.ts'
import { findLast } from '../../replication/last-key.ts'

/** Time between two reports (ms). */
const REPORT_MS = 3_000
/**
 * Health checks and signals wait no longer than this (ms): reads of an embedded store never return to the event loop by
 * themselves.
 */
const YIELD_MS = 50

export class Replay {
  readonly #fragment: number
  readonly #clock: Clock
  readonly #logger: Logger
  #reportedAt: number
  #yieldedAt: number
  /** Index of the last record when it was looked up. */
  #end = 0
  /** Progress as text for people; null until the reading takes noticeable time. */
  progress: string | null = null

  constructor(fragment: number, clock: Clock, logger: Logger) {
    this.#fragment = fragment
    this.#clock = clock
    this.#logger = logger
    this.#reportedAt = this.#yieldedAt = clock.steady()
  }

  /** Ends the reports, because the log has been read to its end. */
  end(): void {
    this.#reportedAt = Number.POSITIVE_INFINITY
    this.progress = null
  }

  /** Part of LogContext. `done`: the chunks of a snapshot, or the index up to which the log was read. */
  async report(log: LogContext, part: 'snapshot' | 'log', done: number, of: number | null): Promise<void> {
    const now = this.#clock.steady()
    if (now - this.#yieldedAt >= YIELD_MS) {
      this.#yieldedAt = now
      await log.sleep(0)
    }
    if (now - this.#reportedAt < REPORT_MS) return
    this.#reportedAt = now
    const end = of ?? (await this.#endOf(log))
    const percent = Math.floor((100 * done) / end)
    const what = part === 'snapshot' ? 'the snapshot: chunk' : 'the log: record'
    this.progress = `reading ${what} ${done} of ${end} (${percent} %)`
    const { index } = log.position
    this.#logger.info({ fragment: this.#fragment, index, done, of: end, percent }, this.progress)
  }

  /** The log may grow meanwhile, so the end is looked up again when the reading gets there. */
  async #endOf(log: LogContext): Promise<number> {
    const { index } = log.position
    if (index >= this.#end) this.#end = (await findLast(log, (n) => log.keys.entry(n), index))?.n ?? index
    return this.#end
  }
}
