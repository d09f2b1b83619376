// Draws a sample from all transactions of a period, and reads only a few segments for it.
import type { Cursor, TransactionDetail } from '../operator/operator.ts'
import { compareNewest } from '../operator/operator-lists.ts'
import type { Row } from './catalog.ts'
import { fits, lineRangesOf, mayCount, needleOf } from './fits.ts'
import { detailIn } from './lines.ts'
import { relevant, type SearchOptions } from './search.ts'

const MAX_SEGMENTS = 16
/** The most transactions of one segment that are examined, if few fit the filter. */
const MAX_EXAMINED = 1_000
/** Transactions that are looked at without a pause. */
const SLICE = 32

export interface Sample<T> {
  readonly items: readonly T[]
  /** About how many transactions the items stand for. Default: only themselves. */
  readonly total?: number
}

interface SampleOptions<T> extends Omit<SearchOptions<T>, 'recent'> {
  readonly segments: number
  readonly fragment: number
  /** Describes each transaction of the period that is not in a segment yet. */
  readonly unwritten: readonly (() => Promise<TransactionDetail>)[]
}

/** Multiples of the golden ratio spread evenly between 0 and 1, and fall in step with no pattern of the traffic. */
const scattered = (n: number) => (n * 0.618_033_988_75) % 1

/** Reorders a list so that any prefix of the result is spread over the whole list. */
function interleaved<T>(list: readonly T[]): T[] {
  return [...list.keys()].sort((a, b) => scattered(a) - scattered(b)).map((i) => list[i]!)
}

/** Divides `count` among the weights, in whole numbers. `offset`, from 0 to 1, decides which of them are rounded up. */
function apportion(weights: readonly number[], count: number, offset = 0.5): number[] {
  const step = sum(weights) / count || 1
  let at = offset
  return weights.map((weight) => {
    const before = at
    at += weight / step
    return Math.floor(at) - Math.floor(before)
  })
}

const sum = (numbers: readonly number[]) => numbers.reduce((a, b) => a + b, 0)

/** One sample of at most `limit`, in which each part has the share of the transactions that it stands for. */
export function mergeSamples<T>(parts: readonly Sample<T>[], limit: number): Required<Sample<T>> {
  const totals = parts.map(({ items, total = items.length }) => total)
  const counts = apportion(totals, Math.min(limit, sum(parts.map(({ items }) => items.length))))
  return { items: parts.flatMap(({ items }, i) => interleaved(items).slice(0, counts[i])), total: sum(totals) }
}

export async function sample<T extends Cursor>(options: SampleOptions<T>): Promise<Sample<T>> {
  const { filter, limit, clock, until, read, view, unwritten } = options
  const { from = 0, to = Number.POSITIVE_INFINITY } = filter
  const pause = () => new Promise<void>((resolve) => clock.defer(resolve))
  const draw = async (all: SampleOptions<T>['unwritten'], factor: number): Promise<Sample<T>> => {
    const items: T[] = []
    let examined = 0
    for (const describe of interleaved(all).slice(0, MAX_EXAMINED)) {
      const detail = await describe()
      if (++examined % SLICE === 0) await pause()
      if (fits(filter, undefined, detail)) items.push(view(detail))
      if (items.length === limit || clock.steady() >= until) break
    }
    return { items: items.sort(compareNewest), total: (factor * all.length * items.length) / (examined || 1) }
  }
  const parts = [await draw(unwritten, 1)]
  for (const { row, factor } of interleaved(segmentsOf(options, filter.counted?.from ?? from, to))) {
    if (clock.steady() >= until) break
    const [lines] = await read([row])
    if (!lines) continue
    const ranges = await lineRangesOf(lines, needleOf(filter), pause)
    const inPeriod = ranges.filter((one) => one.begun >= from && one.begun < to && mayCount(filter, lines, one))
    const all = inPeriod.map(
      ({ start, end }) =>
        async () =>
          detailIn(lines.toString('utf8', start, end))
    )
    parts.push(await draw(all, factor))
  }
  return mergeSamples(parts, limit)
}

/** The segments to read. Each stands for `factor` times its own transactions. */
function segmentsOf(options: SampleOptions<unknown>, from: number, to: number): { row: Row; factor: number }[] {
  const rows = relevant(options)
  const count = Math.min(options.segments, MAX_SEGMENTS)
  if (rows.length <= count) return rows.map((row) => ({ row, factor: 1 }))
  const overlap = (row: Row) => {
    const last = options.filter.counted ? Math.max(from, row.to + (row.lag ?? 0)) : row.to
    return Math.max(1, Math.min(last, to) - Math.max(row.from, from) + 1) / (last - row.from + 1)
  }
  const weights = rows.map((row) => row.count * overlap(row))
  const step = sum(weights) / count
  // Fragments look at different times, and so cover the period better together.
  return apportion(weights, count, scattered(options.fragment + 1)).flatMap((hits, i) =>
    hits > 0 ? { row: rows[i]!, factor: (hits * step) / weights[i]! } : []
  )
}
