// Finds how many transactions should run at once. Apart from failures, the search sees only the time in which begins
// wait, so its rates do not depend on the demand.
import { type Outcome, Tally } from './run.ts'

/** The goal: with a limit, this many times as many transactions have to commit as without one. */
const MIN_GAIN = 1.1
/** The goal is checked whenever this many commits are due, but at most once in CHECK_MS. */
const CHECK_COMMITS = 12
const CHECK_MS = 250
/**
 * When two sizes are compared, one failure weighs as much as this many commits. The weight is `ample` only if the
 * smaller size reaches AMPLE times the goal.
 */
const FAILURE_WEIGHT = { ample: 20, scarce: 5, overloaded: 1 }
const AMPLE = 1.5
/**
 * A trial of another size ends after this many transactions, or when it is behind by TRIAL_LOSS commits, or ahead by
 * twice as many.
 */
const TRIAL_ENDS = 128
const TRIAL_LOSS = 12
/** Transactions between two trials. The number doubles with each trial in vain. */
const MIN_INTERVAL = 256
const MAX_INTERVAL = 2_048
/**
 * Slow transactions gain most from a larger size, so this time (ms) also counts as one transaction toward the next
 * trial.
 */
const SLOW_END_MS = 10
/** A smaller size is tried earlier if transactions fail: each failure counts as this many transactions. */
const FAILURE_HASTE = 64

export class Search {
  size = 1
  /** How transactions have ended since the size was set. */
  tally = new Tally()
  /**
   * Begins have waited in vain since the last trial. Then too small a size fails transactions too, and mainly the
   * commits count.
   */
  isOverloaded = false
  /** How transactions have ended since the last check. */
  #recent = new Tally()
  /** Commits per ms. */
  readonly #goal: number
  /** The size before the current trial, and how it did. */
  #before: { readonly size: number; readonly tally: Tally } | null = null
  #interval = MIN_INTERVAL
  #triesSmaller = true

  /** @param baseline commits per ms without a limit */
  constructor(baseline: number) {
    this.#goal = MIN_GAIN * baseline
  }

  passed(ms: number): void {
    this.tally.ms += ms
    this.#recent.ms += ms
  }

  ended(outcome: Outcome): void {
    this.tally.add(outcome)
    this.#recent.add(outcome)
  }

  /** May change the size. Returns true if it has grown because too little was committed. */
  step(): boolean {
    const { ms, rate } = this.#recent
    const isDue = ms >= Math.max(CHECK_MS, CHECK_COMMITS / this.#goal)
    // One slightly worse period does not count against a size that has proved itself.
    const isBehind = isDue && Math.min(this.tally.rate, 2 * rate) < this.#goal
    if (isDue) this.#recent = new Tally()
    if (this.#before) this.#judgeTrial(this.#before, isBehind)
    // A much worse period may be a pause of the client or the database. The size stays, but has to prove itself again.
    else if (isBehind && this.tally.rate >= this.#goal) this.#resize(this.size)
    else if (isBehind) {
      this.#resize(this.size * (2 * rate < this.#goal ? 4 : 2))
      this.#interval = TRIAL_ENDS
      this.#triesSmaller = true
      return true
    } else this.#tryAnother()
    return false
  }

  #failureWeight(smaller: Tally): number {
    if (this.isOverloaded) return FAILURE_WEIGHT.overloaded
    return smaller.rate >= AMPLE * this.#goal ? FAILURE_WEIGHT.ample : FAILURE_WEIGHT.scarce
  }

  #tryAnother(): void {
    const { ends, failures, ms } = this.tally
    const isSmaller = this.#triesSmaller && this.size > 1
    if (Math.max(ends, ms / SLOW_END_MS) + (isSmaller ? FAILURE_HASTE * failures : 0) < this.#interval) return
    this.#before = { size: this.size, tally: this.tally }
    this.#resize(isSmaller ? this.size / 2 : this.size * 2)
  }

  #judgeTrial(before: { size: number; tally: Tally }, isBehind: boolean): void {
    const isSmaller = this.size < before.size
    const weight = this.#failureWeight(isSmaller ? this.tally : before.tally)
    const scoreOf = ({ commits, failures }: Tally) => commits - weight * failures
    const lead = scoreOf(this.tally) - (scoreOf(before.tally) * this.tally.ms) / Math.max(1, before.tally.ms)
    const isClear = lead > 2 * TRIAL_LOSS
    if (!isBehind && !isClear && lead > -TRIAL_LOSS && this.tally.ends < TRIAL_ENDS) return
    const isBetter = !isBehind && lead > (isSmaller ? 0 : TRIAL_LOSS)
    this.#before = null
    this.isOverloaded = false
    this.#interval = isBetter ? MIN_INTERVAL : Math.min(2 * this.#interval, MAX_INTERVAL)
    this.#triesSmaller = isBetter === isSmaller
    if (!isBetter) this.#resize(before.size)
  }

  #resize(size: number): void {
    this.size = size
    this.tally = new Tally()
    this.#recent = new Tally()
  }
}
