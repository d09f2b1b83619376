// One timer for many deadlines: it fires at the earliest time that was set.
import { MAX_I32 } from '../../base/limits.ts'
import type { Clock } from '../../base/runtime.ts'

export class Alarm {
  readonly #clock: Clock
  readonly #then: () => void
  #at = Number.POSITIVE_INFINITY
  #stop: (() => void) | null = null

  constructor(clock: Clock, then: () => void) {
    this.#clock = clock
    this.#then = then
  }

  /** @param at steady clock (ms); a time in the past fires in 1 ms */
  set(at: number): void {
    if (at >= this.#at) return
    this.#stop?.()
    this.#at = at
    // A timer cannot run longer than MAX_I32 ms. If it fires too early, the callback sets it again.
    this.#stop = this.#clock.timer(Math.min(Math.max(1, at - this.#clock.steady()), MAX_I32), () => {
      this.#at = Number.POSITIVE_INFINITY
      this.#stop = null
      this.#then()
    })
  }

  /** Stops the alarm for good: later calls of `set` do nothing. */
  stop(): void {
    this.#stop?.()
    this.#at = Number.NEGATIVE_INFINITY
  }
}
