// Tells lost values from those that are still on their way. MySQL can take writes while it applies the log of another
// server. If that log then inserts a key that we have put back, replication stops for all tables, also for the app's.
import type { Clock } from '../../base/runtime.ts'
import type { Primary, Replication } from '../../storage/common/port.ts'

/** After this time without the arrival of a missing value, the server's backlog counts as applied (ms). */
export const QUIET_MS = 4_000

export class Arrivals {
  /** The server's state of replication, as it was last asked while values were missing. */
  replication: Replication = 'none'
  readonly #clock: Pick<Clock, 'steady'>
  #missing = 0
  #changedAt = Number.NEGATIVE_INFINITY
  #isQuiet = true

  constructor(clock: Pick<Clock, 'steady'>) {
    this.#clock = clock
  }

  async ask(primary: Primary): Promise<void> {
    this.replication = await primary.replication()
  }

  /** Takes the number of values that the store lacks now. */
  count(missing: number): void {
    const now = this.#clock.steady()
    if (missing !== this.#missing) this.#changedAt = now
    this.#missing = missing
    this.#isQuiet = now - this.#changedAt >= QUIET_MS
  }

  /** Values that this process has inserted are no sign of replication. */
  discount(inserted: number): void {
    this.#missing -= inserted
  }

  /**
   * Whether replication may still deliver missing values. This has no time limit: one large transaction can hold up the
   * log for hours, and a source that returns sends the rest of its writes.
   */
  get areExpected(): boolean {
    return this.replication === 'running' && this.#missing > 0
  }

  /**
   * Whether the number of missing values has changed lately on a server with replication. This stays true for a while
   * after the last one has arrived, because writes that were never confirmed may follow it in the server's log.
   */
  get areRecent(): boolean {
    return this.replication !== 'none' && !this.#isQuiet
  }
}
