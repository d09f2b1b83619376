// Limits the frames that a link handles in one turn of the event loop. A burst may bring thousands at once. A process
// that did nothing else meanwhile would send no heartbeat and read no answer of its store, and be taken for frozen.
import type { Clock } from '../base/runtime.ts'

/** The most frames in one turn: for one link, and shared among all links of a process that are behind. */
export const TURN_FRAMES = { one: 256, all: 512 }
/** Fewer frames than this are not worth a deferred call that resets the count, so they count for the next turn too. */
const FEW = 32

export class TurnLimit {
  /** For each process, which has one clock: how many of its links are behind. */
  static readonly #processes = new WeakMap<Clock, { behind: number }>()
  /** Further frames have to wait for the next turn. */
  isReached = false
  readonly #process: { behind: number }
  readonly #clock: Clock
  readonly #resume: () => void
  #frames = 0

  /** @param resume is called in the turn after the limit was reached */
  constructor(clock: Clock, resume: () => void) {
    this.#clock = clock
    this.#resume = resume
    this.#process = TurnLimit.#processes.getOrInsert(clock, { behind: 0 })
  }

  /** To be called for each frame. */
  count(): void {
    if (++this.#frames < FEW || this.isReached) return
    if (this.#frames === FEW) this.#clock.defer(this.#nextTurn)
    this.isReached = this.#frames >= Math.min(TURN_FRAMES.one, TURN_FRAMES.all / (this.#process.behind + 1))
    if (this.isReached) this.#process.behind++
  }

  readonly #nextTurn = (): void => {
    this.#frames = 0
    if (!this.isReached) return
    this.isReached = false
    this.#process.behind--
    this.#resume()
  }
}
