// The cores on which virtual machines run. Work takes longer than its price while a machine waits for its turn.
export interface Cores {
  /** When work of so many ms would end if it began now. */
  endOf(now: number, ms: number): number
  /** The same, for work that does begin. */
  run(now: number, ms: number): number
}

export const OWN_CORE: Cores = { endOf: (now, ms) => now + ms, run: (now, ms) => now + ms }

/** All machines that are at work get equal shares. */
export class SharedCores implements Cores {
  readonly #count: number
  readonly #others: number
  #ends: number[] = []

  /** @param others programs that are always at work */
  constructor(count: number, others = 0) {
    this.#count = count
    this.#others = others
  }

  endOf(now: number, ms: number): number {
    this.#ends = this.#ends.filter((end) => end > now)
    return now + ms * Math.max(1, (this.#ends.length + this.#others + 1) / this.#count)
  }

  run(now: number, ms: number): number {
    const end = this.endOf(now, ms)
    this.#ends.push(end)
    return end
  }
}

const PERIOD_MS = 100

/** A container's limit: a machine that has used its quota stands still until the next period. */
export class LimitedCore implements Cores {
  readonly share: number
  #used = { period: 0, ms: 0 }

  constructor(share: number) {
    this.share = share
  }

  #after(now: number, ms: number) {
    const quota = this.share * PERIOD_MS
    const period = Math.floor(now / PERIOD_MS)
    const used = period === this.#used.period ? this.#used.ms : 0
    const rest = ms - Math.min(quota - used, (period + 1) * PERIOD_MS - now)
    if (rest <= 0) return { period, ms: used + ms, end: now + ms }
    const last = period + 1 + Math.floor(rest / quota)
    return { period: last, ms: rest % quota, end: last * PERIOD_MS + (rest % quota) }
  }

  endOf(now: number, ms: number): number {
    return this.#after(now, ms).end
  }

  run(now: number, ms: number): number {
    const after = this.#after(now, ms)
    this.#used = after
    return after.end
  }
}
