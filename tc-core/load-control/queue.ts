// Which transactions have a place, that is, one of the slots that a limit allows, and which begins wait for one. A
// fixed or an automatic limit sets the size and the times.
import type { Waiter } from './waiter.ts'

export class Queue<Running extends { readonly since: number }> {
  readonly running = new Set<Running>()
  /** The oldest first. */
  readonly waiters: Waiter[] = []
  readonly #size: () => number
  #isAdmitting = false

  constructor(size: () => number) {
    this.#size = size
  }

  get hasRoom(): boolean {
    return this.running.size < this.#size()
  }

  /**
   * Inserts a begin in the order of its first arrival, because after a change of leader, begins arrive again in another
   * order.
   */
  add(waiter: Waiter): void {
    this.waiters.splice(this.waiters.findLastIndex(({ since }) => since <= waiter.since) + 1, 0, waiter)
  }

  /** Fills the free places. @param takeFirst may take out a begin that jumps the queue */
  admit(takeFirst?: () => Waiter | undefined): void {
    // A begin that fails at once frees its place from within this loop.
    if (this.#isAdmitting) return
    this.#isAdmitting = true
    try {
      while (this.hasRoom && this.waiters.length > 0) (takeFirst?.() ?? this.waiters.shift()!).admit()
    } finally {
      this.#isAdmitting = false
    }
  }

  /** Frees the places of transactions that run for too long. They may be abandoned, or wait for a nested one. */
  takeOverdue(now: number, longestMs: number): Running[] {
    const overdue = [...this.running].filter(({ since }) => now - since > longestMs)
    for (const one of overdue) this.running.delete(one)
    return overdue
  }

  /**
   * Takes out the begin that is most likely nested in a slow transaction, which may hold the row while it waits for
   * that begin. All begins ahead in the queue would then fail. A begin does not name its parent, so this takes the one
   * that arrived soonest after the parent's request.
   */
  takeNested(parentActiveAt: number): Waiter | undefined {
    const index = this.waiters.findIndex(({ since }) => since >= parentActiveAt)
    return index < 0 ? undefined : this.waiters.splice(index, 1)[0]
  }

  /** Takes out the begins whose turn would come too late, if each one ahead of them needs `msEach`. */
  takeLate(now: number, msEach = 0): Waiter[] {
    const late: Waiter[] = []
    for (const waiter of this.waiters.splice(0)) {
      if (now + this.waiters.length * msEach < waiter.until) this.waiters.push(waiter)
      else late.push(waiter)
    }
    return late
  }

  giveBack(): void {
    for (const waiter of this.waiters.splice(0)) waiter.giveBack()
  }
}
