// The messages that this process has stored, and that may still lack their first attempt. `close()` sends these, because
// a script has no other process that would.
import { RecentMap } from '../../../tc-core/base/collections.ts'

/** The most messages that are remembered. Further ones are only counted. */
export const MAX_OWED = 100_000
const MAX_TIMERS = 10_000

export class OwedMessages {
  /** In the order of their arrival, each with its number. */
  readonly #due = new Map<string, number>()
  /** The ends of their delays, by `performance.now()`. */
  readonly #timers = new RecentMap<string, number>(MAX_TIMERS)
  /** The number of the newest. */
  count = 0
  /** How many may still be unsent, although they are not remembered. */
  #forgotten = 0

  get size(): number {
    return this.#due.size + this.#forgotten
  }

  add(key: string): void {
    if (this.#due.size < MAX_OWED) this.#due.set(key, ++this.count)
    else this.#forgotten++
  }

  addTimer(key: string, delay: number): void {
    this.#timers.set(key, performance.now() + delay)
  }

  takeDueTimers(): string[] {
    const now = performance.now()
    const due = this.#timers.keys().filter((key) => this.#timers.get(key)! < now)
    for (const key of due) this.#timers.delete(key)
    return due
  }

  oldest(count: number): string[] {
    return this.#due.keys().take(count).toArray()
  }

  delete(key: string): void {
    this.#due.delete(key)
    this.#timers.delete(key)
  }

  /** Moves a message behind the others. */
  postpone(key: string): void {
    if (this.#due.delete(key)) this.add(key)
  }

  /** Whether `settle` would change anything. */
  hasUpTo(count: number): boolean {
    return this.#forgotten > 0 || (this.#due.values().next().value ?? Infinity) <= count
  }

  /**
   * Forgets the messages up to the number `count`. Call it when the outbox has no message that is due for its first
   * attempt, because that shows that each of them has had one, here or in another process.
   */
  settle(count: number): void {
    if (count === this.count) this.#forgotten = 0
    for (const [key, number] of this.#due) {
      if (number > count) break
      this.#due.delete(key)
    }
  }
}
