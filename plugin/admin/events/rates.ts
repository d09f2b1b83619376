// The last hour of this gateway: rates, failures and answer times, every 10 s, from its own metrics. So the curves of the pages begin before the page was
// opened.
import { number, object, orNull, type TypeOf, whole } from '../../../tc-core/base/json-schema.ts'
import { type Clock, every } from '../../../tc-core/base/runtime.ts'
import { CALL_FAILURES } from '../../../tc-core/link/contract.ts'
import type { Family } from '../../../tc-core/telemetry/metrics.ts'

export const SAMPLE_MS = 10_000
export const MAX_RATES = 360

const COUNTED = ['begun', 'committed', 'rolledBack', 'failures', 'noAnswer'] as const
type Counted = Record<(typeof COUNTED)[number], number>

/** It has an age instead of a time: the reader's clock may be wrong, and ours may jump. */
export const RATE = object(
  {
    age: whole('How long ago it was measured (ms)'),
    begun: number('Transactions begun per second'),
    committed: number('Commits per second'),
    rolledBack: number('Rollbacks per second'),
    failures: number('Requests per second that got an error'),
    noAnswer: number('Calls per second that no RM answered'),
    p50: orNull(number('Half of the requests were answered within this time (ms); null if there were none')),
    p99: orNull(number('99 % of the requests were answered within this time (ms)'))
  },
  'Ten seconds'
)
export type Rate = TypeOf<typeof RATE>

/** Totals since the start. */
interface Reading extends Counted {
  readonly steady: number
  /** Answers by upper limit of their time in seconds; each contains the ones before. */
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

  /** The oldest first. */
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
    if (this.#rates.length > MAX_RATES) this.#rates.shift()
  }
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
