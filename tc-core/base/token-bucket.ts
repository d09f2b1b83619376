// Admits at most a given number of events a second. Times are in ms. If the time goes back, no credit is added.

/** Credit is counted in thousandths of an event, so that whole rates and times need no rounding. */
const ONE = 1000

export class TokenBucket {
  readonly #perSecond: number
  readonly #maxCredit: number
  #credit: number
  #at = 0
  /** How many events were not admitted. */
  refused = 0

  /** @param burst how many may come at once after a quiet time */
  constructor(perSecond: number, burst = perSecond) {
    this.#perSecond = perSecond
    this.#credit = this.#maxCredit = burst * ONE
  }

  /** Admits one event, if there is enough credit. */
  pass(now: number): boolean {
    if (!this.admits(now)) {
      this.refused++
      return false
    }
    this.#credit -= ONE
    return true
  }

  /** Whether an event would be admitted now. This takes no credit. */
  admits(now: number): boolean {
    return this.#creditAt(now) >= ONE
  }

  /** Returns the credit of an event that was admitted, but did not take place. */
  giveBack(): void {
    this.#credit += ONE
  }

  isFull(now: number): boolean {
    return this.#creditAt(now) >= this.#maxCredit
  }

  #creditAt(now: number): number {
    if (now > this.#at) {
      this.#credit = Math.min(this.#maxCredit, this.#credit + (now - this.#at) * this.#perSecond)
      this.#at = now
    }
    return this.#credit
  }
}
