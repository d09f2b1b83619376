// Samples this gateway's metrics every 10 s, and keeps one day of rates, failures and answer times. `combined` merges
// the samples of several gateways.
import { number, object, orNull, type TypeOf, whole } from '../../../tc-core/base/json-schema.ts'
import { type Clock, every } from '../../../tc-core/base/runtime.ts'
import { CALL_FAILURES } from '../../../tc-core/link/contract.ts'
import type { Family } from '../../../tc-core/telemetry/metrics.ts'

export const SAMPLE_MS = 10_000
/** The most items in an answer. For a range of more than an hour, each item covers several samples. */
export const MAX_RATES = 360
export const MAX_SAMPLES = 24 * MAX_RATES

const COUNTED = ['begun', 'committed', 'rolledBack', 'failures', 'noAnswer'] as const
type Counted = Record<(typeof COUNTED)[number], number>

/** A sample has an age instead of a time, because the reader's clock may be wrong, and ours may jump. */
export const RATE = object(
  {
    age: whole('How long ago it was measured (ms)'),
    begun: number('Transactions begun per second'),
    committed: number('Commit requests per second'),
    rolledBack: number('Rollback requests per second. A transaction that times out needs none'),
    failures: number('Requests per second that got an error'),
    noAnswer: number('Calls per second that no RM answered'),
    p50: orNull(number('Half of the requests were answered within this time (ms); null if there were none')),
    p99: orNull(number('99 % of the requests were answered within this time (ms)'))
  },
  'Ten seconds, or the 360th part of a longer range than an hour'
)
export type Rate = TypeOf<typeof RATE>

/** The totals of the metrics since this process started. */
interface Reading extends Counted {
  readonly steady: number
  /** A cumulative histogram: the number of answers by the upper limit of their duration, in seconds. */
  readonly buckets: ReadonlyMap<number, number>
}

const OUTCOMES: Readonly<Record<string, keyof Counted | undefined>> = {
  GlobalBegin: 'begun',
  GlobalCommit: 'committed',
  GlobalRollback: 'rolledBack'
}

export class Rates {
  readonly #families: readonly Family[]
  readonly #clock: Clock
  readonly #rates: (Omit<Rate, 'age'> & { readonly steady: number })[] = []
  readonly #stop: () => void
  #last: Reading

  constructor(families: readonly Family[], clock: Clock) {
    this.#families = families.filter(({ name }) => name in READERS)
    this.#clock = clock
    this.#last = this.#read()
    this.#stop = every(clock, SAMPLE_MS, () => this.#sample())
  }

  close(): void {
    this.#stop()
  }

  /** The samples, the oldest first. */
  get items(): Rate[] {
    const now = this.#clock.steady()
    return this.#rates.map(({ steady, ...rate }) => ({ age: now - steady, ...rate }))
  }

  #read(): Reading {
    const reading = { begun: 0, committed: 0, rolledBack: 0, failures: 0, noAnswer: 0, buckets: new Map() }
    for (const family of this.#families) READERS[family.name]!(family, reading)
    return { steady: this.#clock.steady(), ...reading }
  }

  #sample(): void {
    const [before, after] = [this.#last, this.#read()]
    const seconds = (after.steady - before.steady) / 1_000
    // A process that was stopped for a while may have two timers due at once.
    if (seconds <= 0) return
    this.#last = after
    const rates = Object.fromEntries(COUNTED.map((key) => [key, (after[key] - before[key]) / seconds])) as Counted
    const [p50, p99] = [0.5, 0.99].map((share) => quantile(before.buckets, after.buckets, share)) as [number, number]
    this.#rates.push({ steady: after.steady, ...rates, p50, p99 })
    if (this.#rates.length > MAX_SAMPLES) this.#rates.shift()
  }
}

/**
 * Adds up the rates of gateways, in steps that are counted back from now. Percentiles cannot be added, so the highest
 * one of each step is taken.
 * @param lists the samples of each gateway, the oldest first. The result has the same order
 */
export function combined(lists: readonly (readonly Rate[])[], range: number): Rate[] {
  const step = Math.ceil(range / MAX_RATES / SAMPLE_MS) * SAMPLE_MS
  const gateways = lists.map((rates) => Map.groupBy(rates, ({ age }) => Math.floor(age / step)))
  const items: Rate[] = []
  for (let i = Math.ceil(range / step) - 1; i >= 0; i--) {
    // Timers are a little late, so now and then a step has no sample. That must not look like a drop.
    const parts = gateways.map((steps) => steps.get(i) ?? steps.get(i + 1)?.slice(-1) ?? [])
    const all = parts.flat()
    if (all.length === 0) continue
    const sum = (key: keyof Counted) =>
      parts.reduce((total, part) => total + part.reduce((mean, rate) => mean + rate[key] / part.length, 0), 0)
    const highest = (key: 'p50' | 'p99') =>
      all.every((rate) => rate[key] === null) ? null : Math.max(...all.map((rate) => rate[key] ?? 0))
    const counted = Object.fromEntries(COUNTED.map((key) => [key, sum(key)])) as Counted
    const age = Math.min(...all.map((rate) => (rate.age < (i + 1) * step ? rate.age : i * step)))
    items.push({ age, ...counted, p50: highest('p50'), p99: highest('p99') })
  }
  return items
}

const SILENCE: readonly (string | number)[] = CALL_FAILURES

type Totals = Counted & { readonly buckets: Map<number, number> }

const READERS: Readonly<Record<string, (family: Family, into: Totals) => void>> = {
  seata_gateway_requests_total: (family, into) => {
    for (const { labels, value } of family.samples()) {
      const key = labels.outcome === 'failed' ? 'failures' : OUTCOMES[labels.type!]
      if (key) into[key] += value
    }
  },
  seata_gateway_request_duration_seconds: (family, { buckets }) => {
    for (const { labels, value, suffix } of family.samples()) {
      if (suffix !== '_bucket') continue
      const limit = labels.le === '+Inf' ? Number.POSITIVE_INFINITY : Number(labels.le)
      buckets.set(limit, (buckets.get(limit) ?? 0) + value)
    }
  },
  seata_gateway_late_commits_total: (family, into) => {
    const { value } = family.samples()[0]!
    into.committed -= value
    into.rolledBack += value
  },
  seata_rm_calls_undelivered_total: (family, into) => {
    into.noAnswer += family.samples()[0]!.value
  },
  seata_gateway_rm_calls_total: (family, into) => {
    for (const { labels, value } of family.samples()) if (SILENCE.includes(labels.outcome!)) into.noAnswer += value
  }
}

/** The time in ms within which a share of the requests between two readings was answered; null if there were none. */
function quantile(before: Reading['buckets'], after: Reading['buckets'], share: number): number | null {
  const counts = [...after]
    .sort(([a], [b]) => a - b)
    .map(([limit, count]) => ({ limit, count: count - (before.get(limit) ?? 0) }))
  const total = counts.at(-1)?.count ?? 0
  if (total === 0) return null
  const wanted = total * share
  const at = counts.findIndex(({ count }) => count >= wanted)
  const { limit, count } = counts[at]!
  const { limit: low, count: below } = counts[at - 1] ?? { limit: 0, count: 0 }
  const seconds = limit === Number.POSITIVE_INFINITY ? low : low + ((limit - low) * (wanted - below)) / (count - below)
  return seconds * 1_000
}
