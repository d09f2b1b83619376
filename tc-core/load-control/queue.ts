// The limit that a user has set for one name: which transactions have a place, and which begins wait for one.
import { type Outcome, Tally } from './run.ts'
import type { Waiter } from './waiter.ts'

/**
 * A transaction loses its place after so many times the longest usual duration, within these bounds (ms). It may be
 * abandoned, or wait for a nested transaction.
 */
const OVERDUE_FACTOR = 3
const MIN_OVERDUE_MS = 1_000
export const MAX_OVERDUE_MS = 10_000
/** Until a duration is known. The first transactions of a JVM are slow. */
const FIRST_OVERDUE_MS = 3_000
/** Durations that are remembered. A forecast of the wait needs all of them. */
const SAMPLES = 16
/** So many begins may jump the queue for one overdue transaction. */
const MAX_JUMPS = 4

export interface Turn {
  readonly queue: Queue
  readonly since: number
  /** When its last request was answered (ms). */
  activeAt: number
  /** Its last request for rows was refused. */
  isBlocked: boolean
  /** The queue's number of commits when it lost its place. */
  commitsWhenOverdue?: number
}

export class Queue {
  size: number
  /** The oldest first. */
  waiters: Waiter[] = []
  usedAt: number
  readonly total = new Tally()
  readonly #since: number
  readonly #running = new Set<Turn>()
  /** How long the latest transactions had their places, and how long the latest commits took (ms). */
  readonly #held: number[] = []
  readonly #committed: number[] = []
  #overdue: { readonly turn: Turn; jumps: number } | null = null
  #isAdmitting = false

  constructor(size: number, now: number) {
    this.size = size
    this.#since = this.usedAt = now
  }

  get hasRoom(): boolean {
    return this.#running.size < this.size
  }

  /** Takes a place, even if none is free. */
  start(now: number): Turn {
    const turn = { queue: this, since: now, activeAt: now, isBlocked: false }
    this.#running.add(turn)
    this.usedAt = now
    return turn
  }

  /** After a change of leader, begins arrive again in another order. */
  add(waiter: Waiter): void {
    this.waiters.splice(this.waiters.findLastIndex(({ since }) => since <= waiter.since) + 1, 0, waiter)
  }

  /** @param outcome null if the transaction did not begin */
  end(turn: Turn, outcome: Outcome | null, now: number): void {
    const { commits } = this.total
    if (this.#running.delete(turn) && outcome) note(this.#held, now - turn.since)
    // If others have committed since it lost its place, it may have waited for them, which says nothing about its work.
    if (outcome === 'committed' && (turn.commitsWhenOverdue ?? commits) === commits)
      note(this.#committed, now - turn.since)
    if (outcome) this.total.add(outcome)
    this.total.ms = now - this.#since
    if (this.#overdue?.turn === turn) this.#overdue = null
    this.#admit()
  }

  tick(now: number): void {
    const overdueMs = this.#overdueMs
    for (const turn of this.#running) {
      if (now - turn.since <= overdueMs) break
      this.#running.delete(turn)
      note(this.#held, now - turn.since)
      turn.commitsWhenOverdue = this.total.commits
      this.#overdue ??= { turn, jumps: 0 }
    }
    this.#admit()
    this.#refuseHopeless(now)
  }

  get #overdueMs(): number {
    if (this.#committed.length === 0) return FIRST_OVERDUE_MS
    return Math.min(Math.max(MIN_OVERDUE_MS, OVERDUE_FACTOR * percentile(this.#committed, 0.9)), MAX_OVERDUE_MS)
  }

  /** A caller whose turn would come too late learns that now. The median ignores a stall, which is over by then. */
  #refuseHopeless(now: number): void {
    const msEach = this.#held.length < SAMPLES ? 0 : percentile(this.#held, 0.5) / this.size
    const hopeless: Waiter[] = []
    for (const waiter of this.waiters.splice(0)) {
      if (now + this.waiters.length * msEach < waiter.until) this.waiters.push(waiter)
      else hopeless.push(waiter)
    }
    for (const waiter of hopeless) waiter.fail()
  }

  #admit(): void {
    // A begin that fails at once frees its place from within this loop.
    if (this.#isAdmitting) return
    this.#isAdmitting = true
    try {
      while (this.hasRoom && this.waiters.length > 0) this.waiters.splice(this.#next(), 1)[0]!.admit()
    } finally {
      this.#isAdmitting = false
    }
  }

  /**
   * An overdue transaction may hold the row while it waits for a nested begin, and all before that one would fail. A
   * begin does not name its parent, so those go first that arrived soonest after the parent's last request.
   */
  #next(): number {
    const overdue = this.#overdue
    if (!overdue) return 0
    const nested = this.waiters.findIndex(({ since }) => since >= overdue.turn.activeAt)
    if (nested < 0 || ++overdue.jumps >= MAX_JUMPS) this.#overdue = null
    return Math.max(0, nested)
  }
}

function note(samples: number[], ms: number): void {
  if (samples.push(ms) > SAMPLES) samples.shift()
}

function percentile(samples: readonly number[], share: number): number {
  return samples.toSorted((a, b) => a - b)[Math.floor(share * samples.length)]!
}
