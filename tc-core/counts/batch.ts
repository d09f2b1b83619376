// The transactions that are being counted. Nearly all belong to one minute.
import { type Key, lineOf, MINUTE_MS, newTally, startOf, type Tally } from './tally.ts'

export class Batch {
  /** When the batch's first transaction ended (Unix ms). */
  readonly at: number
  readonly #minute: number
  readonly #tallies = new Map<Key, Tally>()
  /** The transactions that count in other minutes. */
  readonly #others = new Map<number, Batch>()

  constructor(at: number) {
    this.at = at
    this.#minute = startOf(at, MINUTE_MS)
  }

  covers(now: number): boolean {
    return now >= this.#minute && now < this.#minute + MINUTE_MS
  }

  /**
   * @param key the same object for each transaction of a series, so that no texts are compared
   * @param at when the transaction counts (Unix ms)
   */
  tallyOf(key: Key, at: number): Tally {
    if (!this.covers(at)) {
      const minute = startOf(at, MINUTE_MS)
      if (!this.#others.has(minute)) this.#others.set(minute, new Batch(at))
      return this.#others.get(minute)!.tallyOf(key, at)
    }
    return this.#tallies.getOrInsertComputed(key, newTally)
  }

  /** One for each minute. */
  get lines(): string[] {
    return [this, ...this.#others.values()].map((one) => lineOf(one.at, one.#tallies.values()))
  }
}
