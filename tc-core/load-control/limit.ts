// The limit for one hot row: the size of its queue, and when it should be lifted.
import type { Baseline } from './baseline.ts'
import { Queue } from './queue.ts'
import { type Outcome, type Run, Tally } from './run.ts'
import { Search } from './search.ts'
import type { Waiter } from './waiter.ts'

/** A transaction gives up its place after this many times the usual duration, but not before MIN_SLOW_MS. */
const SLOW_FACTOR = 4
const MIN_SLOW_MS = 100
/** The usual duration is a moving average over about this many transactions. */
const AVERAGED = 8
/** Without any waiting begin, a limit lasts this long (ms). */
const IDLE_MS = 10_000
/** The transactions that ran before the limit may need this time to get out of each other's way (ms). */
const SETTLE_MS = 10_000
/** The baseline is measured again after this time (ms), which costs some failures. */
const MAX_AGE_MS = 600_000
/**
 * The row has cooled down if, among COOLING_ENDS transactions, the share that wants it has fallen to COOLED times what
 * it was.
 */
const COOLING_ENDS = 48
const COOLED = 0.7
/**
 * After a limit that has lost commits, the next one waits this many times as long as these would have taken. So
 * attempts cost at most 2 %.
 */
const PAUSE_FACTOR = 50

export class Limit {
  readonly queue: Queue<Run> = new Queue(() => this.size)
  /** Why the limit should be lifted; empty while it helps. */
  whyLifted = ''
  /** How transactions have ended during the time in which begins have waited. */
  readonly total = new Tally()
  /** One for each kind that shares this limit. */
  readonly #baselines: Baseline[] = []
  #search = new Search(0)
  readonly #since: number
  #now: number
  #waitedAt: number
  #usualMs = 0
  #holder: { readonly run: Run; readonly since: number; helpedAt: number } | null = null
  /** How transactions have ended since the limit was lifted. */
  readonly #afterwards = new Tally()
  #lately = { ends: 0, hot: 0 }

  constructor(now: number) {
    this.#since = this.#now = this.#waitedAt = now
  }

  /** Adds a kind of transaction, with its transactions that are already running. */
  add(baseline: Baseline, running: readonly Run[]): void {
    this.#baselines.push(baseline)
    this.#search = new Search(this.rateBefore)
    for (const run of running) this.queue.running.add(run)
    // Little's law.
    this.#usualMs = (running.length * baseline.ms) / baseline.ends
  }

  get size(): number {
    return this.#search.size
  }

  /** Commits per ms without a limit. */
  get rateBefore(): number {
    return this.#baselines.reduce((sum, { rate }) => sum + rate, 0)
  }

  get failedShareBefore(): number {
    return Math.min(...this.#baselines.map(({ failedShare }) => failedShare))
  }

  /**
   * Once the limit is lifted, its kinds get no other limit until this time (ms). The short baseline may have been
   * lucky, so a longer measurement replaces it.
   */
  get pausedUntil(): number {
    const rate = this.#afterwards.ms < IDLE_MS ? this.rateBefore : this.#afterwards.rate
    const lostMs = rate > 0 ? this.total.ms - this.total.commits / rate : 0
    return this.#now + (lostMs < -IDLE_MS ? 0 : Math.min(Math.max(PAUSE_FACTOR * lostMs, IDLE_MS), MAX_AGE_MS))
  }

  endedInPause(outcome: Outcome, now: number): void {
    this.#afterwards.add(outcome)
    this.#afterwards.ms = now - this.#now
  }

  /** To be called before each change. */
  advance(now: number): void {
    if (this.queue.waiters.length > 0) {
      this.#waitedAt = now
      this.total.ms += now - this.#now
    }
    if (this.#isInEffect) this.#search.passed(now - this.#now)
    this.#now = now
  }

  /**
   * Whether the current size can be judged: begins are waiting, and no transactions are left over from a larger size.
   */
  get #isInEffect(): boolean {
    return this.queue.waiters.length > 0 && this.queue.running.size <= this.size
  }

  ended(run: Run, outcome: Outcome): void {
    if (this.queue.waiters.length > 0) this.total.add(outcome)
    // Failures also count while no begin waits, or the trial of a size that admits all callers would never end.
    if (outcome === 'failed' ? this.queue.running.size <= this.size : this.#isInEffect) this.#search.ended(outcome)
    this.#usualMs += (Math.min(this.#now - run.since, this.#slowMs) - this.#usualMs) / AVERAGED
    this.queue.running.delete(run)
    if (this.#holder?.run === run) this.#holder = null
    this.#watchRow(run)
    this.queue.admit()
  }

  get #slowMs(): number {
    return Math.max(MIN_SLOW_MS, SLOW_FACTOR * this.#usualMs)
  }

  #wantsRow(run: Run): boolean {
    return this.#baselines.some(({ rows }) => run.wantsAny(rows))
  }

  #watchRow(run: Run): void {
    if (this.#wantsRow(run)) this.#lately.hot++
    if (++this.#lately.ends < COOLING_ENDS) return
    const share = this.#lately.hot / COOLING_ENDS
    if (this.#baselines.every(({ refusedShare }) => share < COOLED * refusedShare))
      this.whyLifted = 'fewer transactions want the row'
    this.#lately = { ends: 0, hot: 0 }
  }

  tick(): void {
    const now = this.#now
    this.queue.takeOverdue(now, this.#slowMs)
    this.#helpHolder()
    if (this.#search.step() && this.size >= this.queue.running.size + this.queue.waiters.length)
      this.whyLifted = 'it does not commit more'
    if (now - this.#waitedAt > IDLE_MS) this.whyLifted = 'no begin has to wait'
    if (now - this.#since > MAX_AGE_MS) this.whyLifted = 'it is measured again'
    this.queue.admit()
    for (const waiter of this.queue.takeLate(now)) this.overflow(waiter)
  }

  /** A transaction has got the rows that it asked for. */
  granted(run: Run, now: number): void {
    if (this.#wantsRow(run)) this.#holder = { run, since: now, helpedAt: now }
  }

  /** If the row's holder is slow, admits a begin that may be nested in it, even without a free place. */
  #helpHolder(): void {
    const holder = this.#holder
    if (!holder || this.#now - holder.helpedAt < Math.max(MIN_SLOW_MS, SLOW_FACTOR / this.rateBefore)) return
    holder.helpedAt = this.#now
    this.queue.takeNested(holder.since)?.admit()
  }

  /**
   * Handles a begin that cannot wait any longer. Admitting it brings the conflicts back, but it is failed here only if
   * it would probably fail anyway.
   */
  overflow(waiter: Waiter): void {
    if (this.#isInEffect) this.#search.isOverloaded = true
    if (this.failedShareBefore >= 0.5 && this.whyLifted === '') return waiter.fail()
    if (this.#now - this.#since > SETTLE_MS) this.whyLifted ||= 'begins wait too long'
    waiter.admit()
  }
}
