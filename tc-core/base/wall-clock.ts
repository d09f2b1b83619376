// Unix time. It follows the machine's wall clock, but applies small corrections gradually, so that measured durations
// stay nearly right. It goes back only when the wall clock is set back by more than STEP_MS.

/** How often the wall clock is read (ms). Every request asks for the time dozens of times. */
const CORRECT_EVERY_MS = 100
/**
 * A correction changes the speed of time by at most this share: a timeout of 60 s is at most 6 s off, however large the
 * correction is.
 */
const SLEW = 0.1
/**
 * Larger differences are not drift (ms): the machine slept, or its clock was wrong and has been set.
 *
 * If the wall clock is ahead, its time is used at once. After a sleep, that time has passed for everybody else, and
 * transactions older than their timeout must end. If the clock had been wrong, a few transactions may be rolled back
 * too early, once. Otherwise all transactions that begin here in the next hours would look too old to the next leader.
 *
 * The same holds if it is behind, or a clock that was a year ahead for a moment would do harm for a year.
 */
export const STEP_MS = 10_000
/** Clocks of two processes that differ by more are reported (ms). */
export const MAX_CLOCK_DIFFERENCE_MS = 2_000

export class WallClock {
  /** Called once for each jump forward, with the size of the jump (ms). */
  onJumpForward = (_ms: number) => {}
  readonly #wall: () => number
  readonly #steady: () => number
  /** Unix time minus monotonic time (ms). */
  #offset: number
  #correctedAt: number
  /** The last time returned before the offset was reduced: later results must not be lower. */
  #minimum = 0

  /**
   * @param wall the machine's Unix time in ms; it may jump at any time
   * @param steady a monotonic clock in ms
   */
  constructor(wall: () => number, steady: () => number) {
    this.#wall = wall
    this.#steady = steady
    this.#offset = this.#measure()
    this.#correctedAt = steady()
  }

  /**
   * Unix time in ms, with a fraction. `steady` is the current time of the monotonic clock, or a value read a moment
   * ago.
   */
  at(steady: number): number {
    if (steady - this.#correctedAt >= CORRECT_EVERY_MS) this.#correct(steady)
    return Math.max(this.#offset + steady, this.#minimum)
  }

  #correct(steady: number): void {
    this.#minimum = Math.max(this.#minimum, this.#offset + steady)
    const wrong = this.#measure() - this.#offset
    const passed = steady - this.#correctedAt
    this.#correctedAt = steady
    if (wrong < -STEP_MS) this.#minimum = 0
    if (Math.abs(wrong) > STEP_MS) this.#offset += wrong
    else this.#offset += Math.min(Math.max(wrong, -passed * SLEW), passed * SLEW)
    if (wrong > STEP_MS) this.onJumpForward(Math.round(wrong))
  }

  /**
   * The true offset. A process that is interrupted between the two clocks measures too little, so the higher of two
   * readings counts.
   */
  #measure(): number {
    return Math.max(this.#wall() - this.#steady(), this.#wall() - this.#steady())
  }
}
