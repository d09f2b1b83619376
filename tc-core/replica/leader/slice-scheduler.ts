// Does long work in slices, between which requests get their turn. All fragments of a process share the time for it, so
// that many questions to many fragments take longer, but delay no transaction.
import type { Clock } from '../../base/runtime.ts'

/** Pause after a slice (ms), which takes about half a millisecond: so this work gets at most a quarter of the time. */
const PAUSE_MS = 2
/** Limit for the jobs that are waiting or in progress. Further jobs are refused. */
export const MAX_WORK = 256

/** Does a slice of work. Returns true if that was the last one. */
type Work = () => boolean

export class SliceScheduler {
  static readonly #all = new WeakMap<Clock, SliceScheduler>()
  readonly #clock: Clock
  readonly #queue: Work[] = []
  #isScheduled = false
  /** When the next slice may begin (steady ms). */
  #next = 0

  private constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Returns the scheduler of this process, which is identified by its clock. */
  static of(clock: Clock): SliceScheduler {
    return SliceScheduler.#all.getOrInsertComputed(clock, () => new SliceScheduler(clock))
  }

  /** Returns false if there is too much work. */
  add(work: Work): boolean {
    if (this.#queue.length >= MAX_WORK) return false
    this.#queue.push(work)
    this.#schedule()
    return true
  }

  #schedule(): void {
    if (this.#isScheduled || this.#queue.length === 0) return
    this.#isScheduled = true
    const then = () => {
      this.#isScheduled = false
      this.#run()
      this.#next = this.#clock.steady() + PAUSE_MS
      this.#schedule()
    }
    const pause = this.#next - this.#clock.steady()
    if (pause > 0) this.#clock.timer(pause, then)
    else this.#clock.defer(then)
  }

  /** All work takes turns, so that short work need not wait until long work is done. */
  #run(): void {
    const work = this.#queue.shift()!
    if (!work()) this.#queue.push(work)
  }
}
