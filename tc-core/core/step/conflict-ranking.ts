// Counts the refusals of the last hour by row and by the transaction that held it. Only the most frequent ones of each
// minute are kept, so the counts of rare ones may be too low.

export interface Tally {
  refusals: number
  /** The first and the last refusal (Unix ms). */
  first: number
  last: number
  /** At the last refusal: the holder of this row, or the row of this holder. */
  other: string
}

type Tallies = Map<string, Tally>

interface Minute {
  readonly start: number
  refusals: number
  rows: Tallies
  holders: Tallies
}

const MINUTE_MS = 60_000
const MAX_MINUTES = 61
/** Rows, and holders, that are counted in the current minute. At the limit, the rarer half is forgotten. */
export const MAX_COUNTED = 1_000
/** How many of them are kept when the minute is over, and are in a ranking. */
export const MAX_RANKED = 10

export class ConflictRanking {
  readonly #minutes: Minute[] = []

  add(row: string, holder: string, now: number): void {
    const minute = this.#minuteAt(now)
    minute.refusals++
    minute.rows = counted(minute.rows, row, holder, now)
    minute.holders = counted(minute.holders, holder, row, now)
  }

  #minuteAt(now: number): Minute {
    const start = now - (now % MINUTE_MS)
    const last = this.#minutes.at(-1)
    if (last?.start === start) return last
    if (last) {
      last.rows = top(last.rows, MAX_RANKED)
      last.holders = top(last.holders, MAX_RANKED)
    }
    const minute = { start, refusals: 0, rows: new Map(), holders: new Map() }
    if (this.#minutes.push(minute) > MAX_MINUTES) this.#minutes.shift()
    return minute
  }

  /** The most frequent first. The whole minute that contains `from` counts. */
  since(from: number): Omit<Minute, 'start'> {
    const minutes = this.#minutes.filter(({ start }) => start + MINUTE_MS > from)
    return {
      refusals: minutes.reduce((sum, { refusals }) => sum + refusals, 0),
      rows: summed(minutes.map(({ rows }) => rows)),
      holders: summed(minutes.map(({ holders }) => holders))
    }
  }
}

function counted(tallies: Tallies, key: string, other: string, now: number): Tallies {
  const known = tallies.get(key)
  if (known) {
    known.refusals++
    known.last = now
    known.other = other
    return tallies
  }
  const kept = tallies.size < MAX_COUNTED ? tallies : top(tallies, MAX_COUNTED / 2)
  return kept.set(key, { refusals: 1, first: now, last: now, other })
}

/** @param parts the oldest first */
function summed(parts: readonly Tallies[]): Tallies {
  const sums: Tallies = new Map()
  for (const [key, tally] of parts.flatMap((part) => [...part])) {
    const { refusals = 0, first = tally.first } = sums.get(key) ?? {}
    sums.set(key, { ...tally, refusals: refusals + tally.refusals, first })
  }
  return top(sums, MAX_RANKED)
}

function top(tallies: Tallies, count: number): Tallies {
  return new Map([...tallies].sort(([, a], [, b]) => b.refusals - a.refusals || b.last - a.last).slice(0, count))
}
