// Counts without a store: those of a gateway for Java servers, and of a leader that keeps no history.
import type { Clock } from '../base/runtime.ts'
import { Batch } from './batch.ts'
import { type CountQuery, type CountReport, reportOf } from './report.ts'
import { addLine, HOUR_MS, KEPT_MS, type Key, MINUTE_MS, type Tally } from './tally.ts'

/** For the minutes, and as many for the hours. */
const MAX_CHARACTERS = 4 * 2 ** 20

class Lines {
  readonly all = new Map<number, string>()
  readonly #step: number
  /** Earlier lines were dropped. */
  since = 0

  constructor(step: number) {
    this.#step = step
  }

  add(line: string, now: number): void {
    addLine(this.all, this.#step, line)
    let size = 0
    for (const { length } of this.all.values()) size += length
    for (const [at, { length }] of this.all) {
      if (size <= MAX_CHARACTERS && at >= now - KEPT_MS) return
      this.all.delete(at)
      this.since = at + this.#step
      size -= length
    }
  }
}

export class MemoryCounts {
  readonly #clock: Pick<Clock, 'now' | 'defer'>
  readonly #since: number
  readonly #minutes = new Lines(MINUTE_MS)
  readonly #hours = new Lines(HOUR_MS)
  #batch: Batch

  constructor(clock: Pick<Clock, 'now' | 'defer'>) {
    this.#clock = clock
    this.#since = clock.now()
    this.#batch = new Batch(this.#since)
  }

  tallyOf(key: Key, now: number): Tally {
    if (!this.#batch.covers(now)) {
      const { line } = this.#batch
      this.#minutes.add(line, now)
      this.#hours.add(line, now)
      this.#batch = new Batch(now)
    }
    return this.#batch.tallyOf(key)
  }

  async report(query: CountQuery): Promise<CountReport> {
    const { all } = query.step === HOUR_MS ? this.#hours : this.#minutes
    const sums = await reportOf([...all.values(), this.#batch.line], query, this.#clock)
    const since = Math.max(this.#since, this.#hours.since)
    return { ...sums, since, minutesSince: this.#minutes.since, inMemory: true }
  }
}
