// Packs the idle transactions of a replica, a few at a time. It is called after each step or record, and needs no
// timer: without traffic, there are no requests that the garbage collector could delay.
import type { Clock } from '../../base/runtime.ts'
import { type MemoryBudget, UNLIMITED } from '../../core/model/memory-budget.ts'
import type { State } from '../../core/state/state.ts'

/** The garbage collector handles this many objects quickly. Nothing is packed until there are more. */
const FEW = 10_000
/** Time between two rounds of packing (ms). A transaction is idle if it was not used during this time. */
const ROUND_MS = 1_000
/** Work of one turn (see State.packIdle), which takes about a millisecond. After it, packing pauses for PAUSE_MS. */
const WORK = 4_000
const PAUSE_MS = 10
/**
 * The pause also ends when this many transactions have begun, which is fewer than a turn packs. Otherwise a burst of
 * transactions that stay open would remain unpacked for minutes.
 */
const PAUSE_BEGINS = 40
/** While memory is short, everything idle is packed at once whenever the objects have grown by this many bytes. */
const SHORT_BYTES = 1024 * 1024

export class IdlePacker {
  readonly #clock: Pick<Clock, 'steady'>
  readonly #memory: Pick<MemoryBudget, 'isShort'>
  /** The size of the unpacked objects after `#makeRoom` last packed them, or the lowest size that it has seen since. */
  #leastBytes = 0
  #next = 0
  /** The pause also ends when the state has this `lastSequence`. */
  #nextSequence = Number.POSITIVE_INFINITY

  constructor(clock: Pick<Clock, 'steady'>, memory: Pick<MemoryBudget, 'isShort'> = UNLIMITED) {
    this.#memory = memory
    this.#clock = clock
  }

  /** Does the packing that is due. Call this only between two changes of the state. */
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

  /**
   * Packs everything at once, because a replica that reads its log creates objects much faster than the usual turns
   * pack them.
   */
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
