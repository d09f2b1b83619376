// The transaction names that a process counts separately, and their metrics. Some applications put an id into each
// name, so the number of names is limited.

import { DEFAULT_NAMES } from '../base/defaults.ts'
import { HOUR_MS, type Key, MAX_EXAMPLES, type Outcome, REST, startOf } from '../counts/tally.ts'
import { counter, type Family, Histogram, histogram } from './metrics.ts'
import { MAX_NAME, shortened } from './trace-head.ts'

/**
 * An application must leave one name free for every four that it has, so that it cannot use up the limit for all
 * others.
 */
const OWN_PER_FREE = 4
const SECONDS = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60]

/** The transactions of one name and outcome. */
export interface Series extends Key {
  total: number
  /** The longest durations of this hour, the shortest first (ms). */
  readonly longest: number[]
}

class Entry {
  readonly labels: Pick<Key, 'application' | 'name'>
  readonly series: Series[] = []
  readonly seconds = new Histogram(SECONDS)
  isUsed = true

  constructor(labels: Entry['labels']) {
    this.labels = labels
    // Prometheus misses the first increase of a series that does not start at 0.
    this.seriesOf('committed')
    this.seriesOf('rolled-back')
  }

  seriesOf(outcome: Outcome): Series {
    for (const series of this.series) if (series.outcome === outcome) return series
    this.series.push({ ...this.labels, outcome, total: 0, longest: [] })
    return this.series.at(-1)!
  }
}

/** Notes a duration, and returns whether it is among the longest of this hour so far. */
export function noteLongest({ longest }: Series, ms: number): boolean {
  if (longest.length === MAX_EXAMPLES && ms <= longest[0]!) return false
  if (longest.push(ms) > MAX_EXAMPLES) longest.shift()
  longest.sort((a, b) => a - b)
  return true
}

export class CountedNames {
  readonly #applications = new Map<string, Map<string, Entry>>()
  #rest: Entry | null = null
  #free: number
  /** A name was counted as `(other)` in this hour, because of the limit. */
  #isCrowded = false
  #nextHour = 0

  constructor(max = DEFAULT_NAMES) {
    this.#free = max
  }

  /** Counts a transaction in the metrics. @param ms null if its duration is not known */
  count(application: string, name: string, outcome: Outcome, ms: number | null, now: number): Series {
    if (now >= this.#nextHour || now < this.#nextHour - HOUR_MS) this.#beginHour(now)
    const entry = this.#entryOf(shortened(application, MAX_NAME), shortened(name, MAX_NAME))
    const series = entry.seriesOf(outcome)
    entry.isUsed = true
    series.total++
    if (ms !== null) entry.seconds.add(ms / 1000)
    return series
  }

  #entryOf(application: string, name: string): Entry {
    const names = this.#applications.get(application)
    const known = names?.get(name)
    if (known) return known
    const isRest = application === REST.application && name === REST.name
    if (isRest || this.#free * OWN_PER_FREE <= (names?.size ?? 0)) {
      this.#isCrowded = true
      return (this.#rest ??= new Entry(REST))
    }
    const entry = new Entry({ application, name })
    this.#applications.set(application, (names ?? new Map()).set(name, entry))
    this.#free--
    return entry
  }

  /** If the limit was reached, names that were not used for an hour are dropped. */
  #beginHour(now: number): void {
    this.#nextHour = startOf(now, HOUR_MS) + HOUR_MS
    for (const [application, names] of this.#isCrowded ? this.#applications : []) {
      for (const [name, { isUsed }] of names) if (!isUsed && names.delete(name)) this.#free++
      if (names.size === 0) this.#applications.delete(application)
    }
    this.#isCrowded = false
    for (const entry of this.#entries) {
      entry.isUsed = false
      for (const { longest } of entry.series) longest.length = 0
    }
  }

  get #entries(): Entry[] {
    return [...this.#applications.values()].flatMap((names) => [...names.values()]).concat(this.#rest ?? [])
  }

  families(node: string): Family[] {
    return [
      counter('seata_transactions_ended_total', 'Ended transactions, by application, name and outcome.', () =>
        this.#entries.flatMap(({ labels, series }) =>
          series.map(({ outcome, total }) => ({ labels: { node, ...labels, outcome }, value: total }))
        )
      ),
      histogram('seata_transaction_duration_seconds', "Time from a begin to the outcome, without AT's cleanup.", () =>
        this.#entries.flatMap(({ labels, seconds }) => seconds.samples({ node, ...labels }))
      )
    ]
  }
}
