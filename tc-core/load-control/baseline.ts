// Measures how one kind of transaction does without a limit, and decides whether a limit is worth a try.
import { type Outcome, type Run, rowsOf, Tally } from './run.ts'

/**
 * Commits come in bursts between rollbacks, so a measurement needs at least this time (ms), and MIN_ENDS transactions.
 */
const MIN_MS = 1_500
const MIN_ENDS = 48
export const MAX_BASELINE_MS = 15_000
/**
 * A begin does not name its rows, so a limit delays all transactions of a kind. That only pays if this share of them is
 * refused a row.
 */
const MIN_REFUSED_SHARE = 0.6
/** Of the refused transactions, this share must want the same row. */
const MIN_ROW_SHARE = 0.2
/** The rows must change hands at least this often, because no limit helps against a stuck holder or a batch job. */
const MIN_HANDOVERS = 8
/**
 * A transaction that commits after a refusal has got its row through another gateway. Above this share of such commits,
 * a limit would wait for ends that it never sees.
 */
const MAX_UNSEEN_SHARE = 0.1
const MAX_ROWS = 128

export class Baseline extends Tally {
  readonly #since: number
  /** The rows of refused branches, each with the number of transactions. */
  readonly rows = new Map<string, number>()
  hottest = ''
  #refused = 0
  #handovers = 0
  #unseen = 0

  constructor(now: number) {
    super()
    this.#since = now
  }

  get refusedShare(): number {
    return this.#refused / this.ends
  }

  ended(run: Run, outcome: Outcome, now: number): 'hot' | 'calm' | 'unknown' {
    this.add(outcome)
    this.ms = now - this.#since
    if (run.refused) this.#count(rowsOf(run.refused))
    if (outcome === 'committed' && this.#handovers < MIN_HANDOVERS && run.wantsAny(this.rows)) this.#handovers++
    if (outcome === 'committed' && run.isBlocked) this.#unseen++
    if (this.ms > MAX_BASELINE_MS) return 'calm'
    if (this.ms < MIN_MS || this.ends < MIN_ENDS) return 'unknown'
    if (this.refusedShare < MIN_REFUSED_SHARE || this.#most < MIN_ROW_SHARE * this.#refused) return 'calm'
    if (this.#unseen > MAX_UNSEEN_SHARE * this.commits) return 'calm'
    return this.#handovers < MIN_HANDOVERS ? 'unknown' : 'hot'
  }

  get #most(): number {
    return this.rows.get(this.hottest) ?? 0
  }

  #count(rows: readonly string[]): void {
    this.#refused++
    for (const row of rows) {
      const count = (this.rows.get(row) ?? 0) + 1
      if (count === 1 && this.rows.size >= MAX_ROWS) continue
      if (count > this.#most) this.hottest = row
      this.rows.set(row, count)
    }
  }
}
