// The limit that a user has set for one name: how long a transaction keeps its place, and which begins are refused. A
// place is one of the slots that the limit allows.
import { Queue } from './queue.ts'
import { type Outcome, Tally } from './run.ts'
import type { Waiter } from './waiter.ts'

/** A transaction loses its place after this many times the longest usual duration, within the following bounds (ms). */
const OVERDUE_FACTOR = 3
const MIN_OVERDUE_MS = 1_000
export const MAX_OVERDUE_MS = 10_000
/** The time limit for a place until a duration is known (ms). The first transactions of a JVM are slow. */
const FIRST_OVERDUE_MS = 3_000
/** The number of durations that are remembered. A forecast of the wait needs all of them. */
const SAMPLES = 16
/** This many begins may jump the queue for one overdue transaction. */
const MAX_JUMPS = 4

export interface Turn {
  readonly limit: FixedLimit
  readonly since: number
  /** When the transaction's last request was answered (ms). */
  activeAt: number
  /** The transaction's last request for rows was refused. */
  isBlocked: boolean
  /** The limit's number of commits when the transaction lost its place. */
  commitsWhenOverdue?: number
}

export class FixedLimit {
  size: number
  readonly queue: Queue<Turn> = new Queue(() => this.size)
  usedAt: number
  readonly total = new Tally()
  readonly #since: number
  /** How long the latest transactions had their places, and how long the latest commits took (ms). */
  readonly #held: number[] = []
  readonly #committed: number[] = []
  #overdue: { readonly turn: Turn; jumps: number } | null = null

  constructor(size: number, now: number) {
    this.size = size
    this.#since = this.usedAt = now
  }

  /** Takes a place, even if none is free. */
  start(now: number): Turn {
    const turn = { limit: this, since: now, activeAt: now, isBlocked: false }
    this.queue.running.add(turn)
    this.usedAt = now
    return turn
  }

  /** @param outcome null if the transaction did not begin */
  end(turn: Turn, outcome: Outcome | null, now: number): void {
    const { commits } = this.total
    if (this.queue.running.delete(turn) && outcome) note(this.#held, now - turn.since)
    // If others have committed since this transaction lost its place, it may have waited for them. Its duration then
    // says nothing about its work.
    if (outcome === 'committed' && (turn.commitsWhenOverdue ?? commits) === commits)
      note(this.#committed, now - turn.since)
    if (outcome) this.total.add(outcome)
    this.total.ms = now - this.#since
    if (this.#overdue?.turn === turn) this.#overdue = null
    this.queue.admit(() => this.#takeNested())
  }

  tick(now: number): void {
    for (const turn of this.queue.takeOverdue(now, this.#overdueMs)) {
      note(this.#held, now - turn.since)
      turn.commitsWhenOverdue = this.total.commits
      this.#overdue ??= { turn, jumps: 0 }
    }
    this.queue.admit(() => this.#takeNested())
    this.#refuseHopeless(now)
  }

  get #overdueMs(): number {
    if (this.#committed.length === 0) return FIRST_OVERDUE_MS
    return Math.min(Math.max(MIN_OVERDUE_MS, OVERDUE_FACTOR * percentile(this.#committed, 0.9)), MAX_OVERDUE_MS)
  }

  /**
   * Fails at once the begins whose turn would come too late. The forecast uses the median, so that a past stall does
   * not count.
   */
  #refuseHopeless(now: number): void {
    const msEach = this.#held.length < SAMPLES ? 0 : percentile(this.#held, 0.5) / this.size
    for (const waiter of this.queue.takeLate(now, msEach)) waiter.fail()
  }

  #takeNested(): Waiter | undefined {
    const overdue = this.#overdue
    if (!overdue) return undefined
    const nested = this.queue.takeNested(overdue.turn.activeAt)
    if (!nested || ++overdue.jumps >= MAX_JUMPS) this.#overdue = null
    return nested
  }
}

function note(samples: number[], ms: number): void {
  if (samples.push(ms) > SAMPLES) samples.shift()
}

function percentile(samples: readonly number[], share: number): number {
  return samples.toSorted((a, b) => a - b)[Math.floor(share * samples.length)]!
}
