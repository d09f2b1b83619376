// Admits at most so many transactions a second to the history, because each one costs time that requests need.

export class Rate {
  readonly #perSecond: number
  /** In thousandths of a transaction. */
  #credit: number
  #at = 0
  /** How many were not admitted. */
  refused = 0

  constructor(perSecond: number) {
    this.#perSecond = perSecond
    this.#credit = perSecond * 1000
  }

  /**
   * After a quiet second, as many as in a second may come at once. Under constant load they are spread evenly.
   * @param now ms; an earlier time than before counts as no time
   */
  pass(now: number): boolean {
    if (!this.admits(now)) {
      this.refused++
      return false
    }
    this.#credit -= 1000
    return true
  }

  /** Whether one would pass. */
  admits(now: number): boolean {
    if (now > this.#at) {
      this.#credit = Math.min(this.#perSecond * 1000, this.#credit + (now - this.#at) * this.#perSecond)
      this.#at = now
    }
    return this.#credit >= 1000
  }
}
