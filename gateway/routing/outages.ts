// Since when fragments are not served. After the first seconds of an outage, requests fail at once instead of waiting for its end.

export class Outages {
  readonly #timeoutMs: number
  /** A fragment that was never served may be starting, and requests wait for that. */
  readonly #served = new Set<number>()
  readonly #since = new Map<number, number>()

  /** @param timeoutMs how long requests wait for the end of an outage (ms) */
  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs
  }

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
    } else if (this.#served.has(fragment) && !this.#since.has(fragment)) this.#since.set(fragment, now)
  }

  /** Outages that go on are timed from their next observation. */
  forget(): void {
    this.#since.clear()
  }

  isLong(fragment: number, now: number): boolean {
    const since = this.#since.get(fragment)
    return since !== undefined && now - since >= this.#timeoutMs
  }
}
