// How long one kind of call to a store has taken in the last seconds. A hiccup, or the end of an outage, does not
// count.

/**
 * The result is based on the last SECONDS seconds that had calls. At least SLOW_SECONDS of them were that slow on
 * average.
 */
const SECONDS = 5
const SLOW_SECONDS = 4
const FORGOTTEN_MS = 20_000

export class StoreLatency {
  readonly #seconds: { readonly since: number; calls: number; ms: number }[] = []

  add(now: number, ms: number): void {
    const last = this.#seconds.at(-1)
    if (last && now - last.since < 1_000) {
      last.calls++
      last.ms += ms
    } else if (this.#seconds.push({ since: now, calls: 1, ms }) > SECONDS) this.#seconds.shift()
  }

  /** The latency; undefined if there were too few calls. */
  ms(now: number): number | undefined {
    const means = this.#seconds.flatMap(({ since, calls, ms }) => (now - since < FORGOTTEN_MS ? ms / calls : []))
    return means.sort((a, b) => b - a)[SLOW_SECONDS - 1]
  }
}
