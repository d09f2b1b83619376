// How long the latest heartbeats of this node took to write. All nodes write the same few bytes, so these times can be
// compared, unlike those of appends. All times are in ms.
import type { Clock } from '../../base/runtime.ts'

const KEPT = 30
/** After such a pause, the earlier writes no longer tell how the store answers now. */
const OUTDATED_MS = 3_000

export class WriteTimes {
  readonly #clock: Clock
  /** The newest last. */
  #times: number[] = []
  #pendingSince: number | null = null
  #endedAt = Number.NEGATIVE_INFINITY

  constructor(clock: Clock) {
    this.#clock = clock
  }

  began(): void {
    if (this.idleMs >= OUTDATED_MS) this.#times = []
    this.#pendingSince = this.#clock.steady()
  }

  ended(hasSucceeded: boolean): void {
    this.#endedAt = this.#clock.steady()
    this.#times = hasSucceeded ? [...this.#times, this.#endedAt - this.#pendingSince!].slice(-KEPT) : []
    this.#pendingSince = null
  }

  get isPending(): boolean {
    return this.#pendingSince !== null
  }

  get idleMs(): number {
    return this.isPending ? 0 : this.#clock.steady() - this.#endedAt
  }

  /** The newest last. A pending write counts once it has taken longer than the one before. */
  get latest(): readonly number[] {
    if (this.#pendingSince === null) return this.idleMs < OUTDATED_MS ? this.#times : []
    const pending = this.#clock.steady() - this.#pendingSince
    return pending > (this.#times.at(-1) ?? 0) ? [...this.#times, pending] : this.#times
  }

  get meanMs(): number | null {
    const { latest } = this
    return latest.length === 0 ? null : latest.reduce((sum, ms) => sum + ms) / latest.length
  }

  /** Five of the last nine writes took at least this long. */
  get usualMs(): number {
    return slowest(this.latest.slice(-9), 5)
  }

  /**
   * Like `usualMs`, or the time that twelve of all writes took, if one of the last nine took as long. Nine writes alone
   * can hide a path that stalls every other write for a long while.
   */
  get frequentMs(): number {
    const { latest } = this
    return Math.max(this.usualMs, Math.min(slowest(latest, 12), slowest(latest.slice(-9), 1)))
  }

  /** All writes but one took at most this long. */
  get worstMs(): number {
    return slowest(this.latest, 2)
  }

  /** There are too many writes for all of them to be quick by chance. */
  get isComplete(): boolean {
    return this.latest.length >= KEPT
  }
}

function slowest(times: readonly number[], rank: number): number {
  return times.toSorted((a, b) => b - a)[rank - 1] ?? 0
}
