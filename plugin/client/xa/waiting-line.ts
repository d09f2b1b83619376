// The statements that wait for their turn, in the order of their arrival. A request can send thousands at once, so the
// line remembers which of them were found blocked, and asks them again only when that may have changed.

export class WaitingLine<Waiter> {
  readonly #waiters = new Set<Waiter>()
  /**
   * Iterates over the waiters that were not asked yet. The iterator of a set finds later additions too, unless it has
   * reported its end. This one never does, because it is advanced at most `#unaskedCount` times.
   */
  #unasked = this.#waiters.values()
  #unaskedCount = 0

  get size(): number {
    return this.#waiters.size
  }

  [Symbol.iterator](): Iterator<Waiter> {
    return this.#waiters.values()
  }

  add(waiter: Waiter): void {
    this.#waiters.add(waiter)
    this.#unaskedCount++
  }

  delete(waiter: Waiter): void {
    this.#waiters.delete(waiter)
    this.askAgain()
  }

  /** Takes out the first waiter that is ready, of those that were not asked yet. */
  take(isReady: (waiter: Waiter) => boolean): Waiter | undefined {
    while (this.#unaskedCount > 0) {
      this.#unaskedCount--
      const waiter = this.#unasked.next().value!
      if (isReady(waiter) && this.#waiters.delete(waiter)) return waiter
    }
  }

  /** Call it when a blocked waiter may have become ready. */
  askAgain(): void {
    this.#unasked = this.#waiters.values()
    this.#unaskedCount = this.#waiters.size
  }
}
