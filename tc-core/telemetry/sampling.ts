// The limits that keep the cost of tracing the same at any load.

import { STEP_MS } from '../base/wall-clock.ts'

/** Whether the second that ends at `until` is over, or the clock was set back. */
export const isOver = (until: number, now: number): boolean => now >= until || now < until - STEP_MS

/** Allows up to `max` events per second. */
export class RateLimit {
  readonly #max: number
  #left = 0
  #until = 0

  constructor(max: number) {
    this.#max = max
  }

  take(now: number): boolean {
    if (isOver(this.#until, now)) {
      this.#until = now + 1000
      this.#left = this.#max
    }
    return this.#left-- > 0
  }
}

/**
 * Counts events. A rise shows at once. A peak fades by half each second, so that bursts do not each start with a full
 * sample.
 */
export class Load {
  #before = 0
  #seen = 0
  #until = 0

  add(now: number): void {
    if (isOver(this.#until, now)) {
      this.#before = Math.max(this.#seen, this.#before / 2) / 2 ** Math.floor(Math.abs(now - this.#until) / 1000)
      this.#seen = 0
      this.#until = now + 1000
    }
    this.#seen++
  }

  get perSecond(): number {
    return Math.max(this.#before, this.#seen)
  }
}

/**
 * If only the console wants spans, all transactions are traced up to this many a second. At a high load, only
 * AT_HIGH_LOAD a second are.
 */
const ALL_UP_TO = 30
const AT_HIGH_LOAD = 2

/**
 * How many transactions a second are traced for the console, at a load of `load` a second. A busy process has the least
 * time for tracing.
 */
export const consoleRate = (load: number): number => Math.max(AT_HIGH_LOAD, ALL_UP_TO * Math.min(1, ALL_UP_TO / load))

/** Nothing shorter counts as slow (ms). */
export const SLOW_MS = 100
const RAISE = 1.1

/**
 * Picks the slowest of all durations, about seven a second: each one that is taken raises the bar, which halves every
 * second.
 */
export class Slowest {
  #bar = SLOW_MS
  #at = 0

  take(ms: number, now: number): boolean {
    const bar = Math.max(SLOW_MS, this.#bar * 2 ** (-Math.abs(now - this.#at) / 1000))
    if (ms < bar) return false
    this.#bar = bar * RAISE
    this.#at = now
    return true
  }
}
