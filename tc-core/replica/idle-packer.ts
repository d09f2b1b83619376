// Packs the idle transactions of a replica, a few at a time. It is called after each step or record, so it needs no timer: without traffic, objects
// disturb nobody.
import type { Clock } from '../base/runtime.ts'
import type { State } from '../core/state.ts'

/** Objects that the garbage collector handles quickly. If there are no more, nothing is packed. */
const FEW = 10_000
/** From one round to the next (ms). Idle is what nobody asks for meanwhile. */
const ROUND_MS = 1_000
/** Work of one turn, see State.packIdle: about a millisecond. Then requests have this time (ms). */
const WORK = 4_000
const PAUSE_MS = 10
/**
 * The pause also ends when so many transactions have begun: fewer than a turn packs. Otherwise a peak of transactions that stay open would remain objects
 * for minutes.
 */
const PAUSE_BEGINS = 40

export class IdlePacker {
  readonly #clock: Pick<Clock, 'steady'>
  #next = 0
  /** The pause also ends when the state has this `lastSequence`. */
  #nextSequence = Number.POSITIVE_INFINITY

  constructor(clock: Pick<Clock, 'steady'>) {
    this.#clock = clock
  }

  /** Call this when nobody is changing the state. */
  turn(state: State): void {
    const now = this.#clock.steady()
    if (now < this.#next && state.lastSequence < this.#nextSequence) return
    this.#next = now + ROUND_MS
    this.#nextSequence = Number.POSITIVE_INFINITY
    if (state.objects <= FEW) {
      state.stopPacking()
      if (state.reclaim()) this.#next = now + PAUSE_MS
      return
    }
    if (state.packIdle(WORK)) return
    this.#next = now + PAUSE_MS
    this.#nextSequence = state.lastSequence + PAUSE_BEGINS
  }
}
