// Since when fragments are not served. After the first seconds of an outage, requests fail at once instead of waiting
// for its end.

export class Outages {
  /**
   * The fragments that were served at some time. Only these can have an outage: any other may still be starting, so its
   * requests wait.
   */
  readonly #served = new Set<number>()
  readonly #since = new Map<number, number>()

  get some(): boolean {
    return this.#since.size > 0
  }

  get fragments(): number[] {
    return [...this.#since.keys()]
  }

  observe(fragment: number, isServed: boolean, now: number): void {
    if (isServed) {
      this.#served.add(fragment)
      this.#since.delete(fragment)
    } else if (this.#served.has(fragment)) this.#since.getOrInsert(fragment, now)
  }

  /** Outages that go on are timed from their next observation. */
  forget(): void {
    this.#since.clear()
  }

  /** How long the current outage had lasted at this time (ms); 0 if it had not begun, or there is none. */
  lengthAt(fragment: number, time: number): number {
    return Math.max(0, time - (this.#since.get(fragment) ?? time))
  }
}
