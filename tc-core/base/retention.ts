// Decides what is old enough to be deleted. A deletion cannot be undone, so it waits until the clock has run without a
// jump for a while: a clock that is wrong at boot, or for a moment, has been corrected by then.
import type { Clock } from './runtime.ts'
import { STEP_MS } from './wall-clock.ts'

const SETTLE_MS = 600_000

type Clocks = Pick<Clock, 'now' | 'steady'>

export class Retention {
  static readonly #all = new WeakMap<Clocks, Retention>()
  readonly #clock: Clocks
  /** Unix time minus steady time at the last look (ms). */
  #offset: number
  #jumpedAt: number

  private constructor(clock: Clocks) {
    this.#clock = clock
    this.#jumpedAt = clock.steady()
    this.#offset = clock.now() - this.#jumpedAt
  }

  /** Returns the instance of this process, which watches the clock from the first call on. */
  static of(clock: Clocks): Retention {
    return Retention.#all.getOrInsertComputed(clock, () => new Retention(clock))
  }

  /** What is older than this time may be deleted (Unix ms); 0 while the clock is in doubt. */
  since(keptMs: number): number {
    const [now, steady] = [this.#clock.now(), this.#clock.steady()]
    if (Math.abs(now - steady - this.#offset) > STEP_MS) this.#jumpedAt = steady
    this.#offset = now - steady
    return steady - this.#jumpedAt >= Math.min(SETTLE_MS, keptMs) ? now - keptMs : 0
  }
}
