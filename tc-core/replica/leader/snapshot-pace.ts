// Divides the time between requests and snapshots. A snapshot is written in slices, and all fragments of a process
// share the time for them.
import type { Clock } from '../../base/runtime.ts'

/**
 * Bytes that are written without a break, unless the snapshot has fallen behind the log. Writing them takes a quarter
 * of a millisecond at most.
 */
export const SLICE_BYTES = 8 * 1024
/** From the beginning of one slice to that of the next (ms). So such slices take about a tenth of the time. */
const PERIOD_MS = 2

export class SnapshotPace {
  /** For each process, which has one clock: when its next slice may begin (steady ms). */
  static readonly #next = new WeakMap<Clock, number>()
  readonly #clock: Clock
  readonly #sleep: (ms: number) => Promise<void>

  /** @param sleep ends early when the snapshot is no longer needed */
  constructor(clock: Clock, sleep: (ms: number) => Promise<void>) {
    this.#clock = clock
    this.#sleep = sleep
  }

  /**
   * Resolves when a slice may be written. The event loop always gets a turn first, so that requests are served.
   * @param growth length of the log since the snapshot was begun, as a share of the length at which the next one is
   * due. The pauses shrink as it grows, and from 1 on there are none.
   */
  async turn(growth: number): Promise<void> {
    const clock = this.#clock
    const now = clock.steady()
    let pause = 0
    if (growth < 1) {
      const at = Math.max(now, SnapshotPace.#next.get(clock) ?? 0)
      SnapshotPace.#next.set(clock, at + PERIOD_MS * (1 - growth))
      pause = at - now
    }
    // Timers count whole ms. The rest is not lost, because it counts for the next slice.
    if (pause >= 1) await this.#sleep(Math.floor(pause))
    else await new Promise<void>((resolve) => clock.defer(resolve))
  }
}
