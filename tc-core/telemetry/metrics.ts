// Metrics that all folders record, cheap enough for the hot path. They are formatted only when they are scraped.

export type Labels = Readonly<Record<string, string | number>>

export interface Sample {
  readonly labels: Labels
  readonly value: number
  /** Set if the name has a suffix: `_bucket`, `_sum`, `_count`. */
  readonly suffix?: string
  readonly exemplar?: Exemplar | undefined
}

/** An example observation with its trace, in the format of the Prometheus client. */
export interface Exemplar {
  readonly labelSet: { readonly trace_id: string }
  readonly value: number
  /** Unix time in seconds. */
  readonly timestamp: number
}

/** All samples of one metric name. */
export interface Family {
  readonly name: string
  readonly help: string
  readonly type: 'counter' | 'gauge' | 'histogram'
  samples(): Sample[]
}

/** Counters by name. Above `max` names, further ones are counted together as `other`. */
export class Counters {
  readonly #counts = new Map<string, number>()
  readonly #max: number

  constructor(max = 200) {
    this.#max = max
  }

  add(name: string, n = 1): void {
    const count = this.#counts.get(name)
    if (count === undefined && this.#counts.size >= this.#max && name !== OTHER) return this.add(OTHER, n)
    this.#counts.set(name, (count ?? 0) + n)
  }

  of(name: string): number {
    return this.#counts.get(name) ?? 0
  }

  get entries(): [string, number][] {
    return [...this.#counts]
  }
}

export const OTHER = 'other'

/** A Prometheus histogram. */
export class Histogram {
  readonly #bounds: readonly number[]
  readonly #counts: number[]
  /** The latest traced observation of each bucket. */
  readonly #exemplars: (Exemplar | undefined)[] = []
  #sum = 0

  constructor(bounds: readonly number[]) {
    this.#bounds = bounds
    this.#counts = new Array(bounds.length + 1).fill(0)
  }

  /** @param traceId the trace that the observation belongs to; empty: none */
  add(value: number, traceId = ''): void {
    const { length } = this.#bounds
    let i = 0
    while (i < length && value > this.#bounds[i]!) i++
    this.#counts[i]!++
    this.#sum += value
    if (traceId !== '') this.#exemplars[i] = { labelSet: { trace_id: traceId }, value, timestamp: Date.now() / 1000 }
  }

  samples(labels: Labels): Sample[] {
    let total = 0
    const buckets = this.#counts.map((count, i) => {
      const le = this.#bounds[i] ?? '+Inf'
      return { labels: { ...labels, le }, value: (total += count), suffix: '_bucket', exemplar: this.#exemplars[i] }
    })
    return [...buckets, { labels, value: this.#sum, suffix: '_sum' }, { labels, value: total, suffix: '_count' }]
  }
}

/** Bucket limits for durations in seconds. */
export const SECONDS = [0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10]
/** Bucket limits for the number of requests or effects in a record. */
export const SIZES = [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024]

/** Histograms with one label, such as the operation. */
export class Histograms {
  readonly #bounds: readonly number[]
  readonly #label: string
  readonly #byName = new Map<string, Histogram>()

  constructor(label: string, bounds: readonly number[]) {
    this.#label = label
    this.#bounds = bounds
  }

  /** `name` must be one of a few values. */
  add(name: string, value: number, traceId = ''): void {
    let histogram = this.#byName.get(name)
    if (!histogram) this.#byName.set(name, (histogram = new Histogram(this.#bounds)))
    histogram.add(value, traceId)
  }

  samples(labels: Labels = {}): Sample[] {
    return [...this.#byName].flatMap(([name, histogram]) => histogram.samples({ ...labels, [this.#label]: name }))
  }
}

export function gauge(name: string, help: string, samples: () => Sample[]): Family {
  return { name, help, type: 'gauge', samples }
}

export function counter(name: string, help: string, samples: () => Sample[]): Family {
  return { name, help, type: 'counter', samples }
}

export function histogram(name: string, help: string, samples: () => Sample[]): Family {
  return { name, help, type: 'histogram', samples }
}
