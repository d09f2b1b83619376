// The transactions that are being counted, all within one minute.
import { type Key, lineOf, MINUTE_MS, newTally, startOf, type Tally } from './tally.ts'

export class Batch {
  /** When the batch's first transaction ended (Unix ms). */
  readonly at: number
  readonly #minute: number
  readonly #tallies = new Map<Key, Tally>()

  constructor(at: number) {
    this.at = at
    this.#minute = startOf(at, MINUTE_MS)
  }

  covers(now: number): boolean {
    return now >= this.#minute && now < this.#minute + MINUTE_MS
  }

  /** @param key the same object for each transaction of a series, so that no texts are compared */
  tallyOf(key: Key): Tally {
    let tally = this.#tallies.get(key)
    if (!tally) this.#tallies.set(key, (tally = newTally(key)))
    return tally
  }

  get line(): string {
    return lineOf(this.at, this.#tallies.values())
  }
}
