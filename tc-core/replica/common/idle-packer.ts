// Packs the idle transactions of a replica, a few at a time. It is called after each step or record, so it needs no timer: without traffic, objects
// disturb nobody.
import type { Clock } from '../../base/runtime.ts'
import { type MemoryBudget, UNLIMITED } from '../../core/model/memory-budget.ts'
import type { State } from '../../core/state/state.ts'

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
/** While memory is short, everything idle is packed at once whenever the objects have grown by this many bytes. */
const SHORT_BYTES = 1024 * 1024

export class IdlePacker {
  readonly #clock: Pick<Clock, 'steady'>
  readonly #memory: Pick<MemoryBudget, 'isShort'>
  /** The fewest bytes of objects since memory is short. */
  #leastBytes = 0
  #next = 0
  /** The pause also ends when the state has this `lastSequence`. */
  #nextSequence = Number.POSITIVE_INFINITY

  constructor(clock: Pick<Clock, 'steady'>, memory: Pick<MemoryBudget, 'isShort'> = UNLIMITED) {
    this.#memory = memory
    this.#clock = clock
  }

  /** Call this when nobody is changing the state. */
  turn(state: State): void {
    if (this.#memory.isShort) this.#makeRoom(state)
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

  /** A replica that reads its log creates objects much faster than the usual turns pack them. */
  #makeRoom(state: State): void {
    this.#leastBytes = Math.min(this.#leastBytes, state.footprint.objects)
    if (state.footprint.objects < this.#leastBytes + SHORT_BYTES) return
    state.stopPacking()
    // The first round marks everything as idle, and the second one packs it.
    state.packIdle(Number.POSITIVE_INFINITY)
    state.packIdle(Number.POSITIVE_INFINITY)
    this.#leastBytes = state.footprint.objects
  }
}
