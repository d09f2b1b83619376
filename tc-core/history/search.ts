// Searches the history, the newest transactions first. Reads one segment after the other until enough is found, or the
// time is over.
import type { Clock } from '../base/runtime.ts'
import type { Cursor, TransactionDetail } from '../operator/operator.ts'
import { compareNewest, cursorAt } from '../operator/operator-lists.ts'
import type { TextSearch } from '../operator/text-search.ts'
import { isNumber, timeOf, XID_SLACK_MS } from '../wire/xid.ts'
import { NOTABLE, type Row } from './catalog.ts'
import { type Filter, fits, lineRangesOf, mayCount, needleOf } from './fits.ts'
import { detailIn } from './lines.ts'
import { Sieve } from './sieve.ts'

/** Segments that are read at once. */
const AT_ONCE = 4
/** A search for a text lasts longer, so it leaves half of Node's threads to others. */
const TEXT_AT_ONCE = 2
/** Transactions that are read from JSON without a pause: less than a millisecond. */
const SLICE = 64
/** A begin usually reaches its leader within this time after its XID was made (ms). */
const NEAR_MS = 5_000

export interface SearchOptions<T> {
  readonly filter: Filter
  readonly limit: number
  readonly after?: Cursor | undefined
  /** When the search ends, complete or not (ms of the steady clock). */
  readonly until: number
  /** The search also ends when it has read this many bytes. */
  readonly maxBytes?: number
  readonly clock: Clock
  readonly rows: readonly Row[]
  /** The lines of segments; null for what is gone. */
  readonly read: (rows: readonly Row[]) => Promise<(Buffer | null)[]>
  /**
   * Set in a search for a text, which reads all segments. `chunks` then takes the place of `read`, and needs little
   * memory.
   */
  readonly text?: { readonly search: TextSearch; chunks(row: Row): AsyncIterable<Buffer> } | undefined
  /** Transactions that match the filter and are not in any segment yet. */
  readonly recent: readonly TransactionDetail[]
  /** What is kept of a transaction. */
  readonly view: (detail: TransactionDetail) => T
}

export interface Found<T> {
  readonly items: readonly T[]
  /** There may be further results. */
  readonly more: boolean
  /** Where the next search continues; null if there is no more. A search that ends early may have this but no items. */
  readonly next: Cursor | null
}

export async function search<T extends Cursor>(options: SearchOptions<T>): Promise<Found<T>> {
  const { limit, after, until, clock, read, recent, view, filter, maxBytes = Number.POSITIVE_INFINITY } = options
  const rows = relevant(options)
  const hit = filter.xid !== undefined && !options.text && (await lookUp(filter.xid, rows, options))
  if (hit) return { items: hit, more: false, next: null }
  let bytes = 0
  const found = new Map<string, T>(recent.map((detail) => [detail.xid, view(detail)]))
  const first = after?.begun ?? rows[0]?.to ?? 0
  let next = 0
  /** All transactions that began later than this are found. */
  let border = rows[0]?.to ?? Number.NEGATIVE_INFINITY
  while (next < rows.length && [...found.values()].filter(({ begun }) => begun > border).length <= limit) {
    // Each search has to get further than the one before, however little time there is.
    if ((clock.steady() >= until || bytes >= maxBytes) && border < first) break
    const some = rows.slice(next, next + (options.text ? TEXT_AT_ONCE : AT_ONCE))
    if (options.text) await Promise.all(some.map((row) => scanForText(row, options, found)))
    else for (const lines of await read(some)) if (lines) await scan(lines, options, found)
    keepNewest(found, limit)
    next += some.length
    for (const row of some) bytes += row.bytes
    border = rows[next]?.to ?? Number.NEGATIVE_INFINITY
  }
  const all = [...found.values()].filter(({ begun }) => begun > border).sort(compareNewest)
  const items = all.slice(0, limit)
  const more = all.length > limit || next < rows.length
  const last = items.length === limit ? items.at(-1) : undefined
  return { items, more, next: more ? (last ? { begun: last.begun, xid: last.xid } : cursorAt(border)) : null }
}

/** Drops all but the newest `limit + 1`, because older ones cannot be in the answer, whatever else is found. */
function keepNewest(found: Map<string, Cursor>, limit: number): void {
  for (const { xid } of [...found.values()].sort(compareNewest).slice(limit + 1)) found.delete(xid)
}

const distanceOf = ({ from, to }: Row, time: number) => Math.max(0, from - time, time - to)

/** Reads only the segments around the time in the XID, which have the transaction unless a clock was wrong. */
async function lookUp<T extends Cursor>(
  xid: string,
  rows: readonly Row[],
  options: SearchOptions<T>
): Promise<T[] | null> {
  const { recent, view, read, limit, clock, until } = options
  const found = new Map(recent.map((detail) => [detail.xid, view(detail)]))
  const time = timeOf(xid)
  const distance = (row: Row) => distanceOf(row, time)
  const near = rows.filter((row) => distance(row) <= NEAR_MS)
  // A long transaction widens the range of a later segment, so the one that ends first is the likeliest.
  for (const row of near.sort((a, b) => distance(a) - distance(b) || a.to - b.to)) {
    // Two gateways can choose the same number.
    if (found.size > 0 && !isNumber(xid)) break
    if (clock.steady() >= until) return null
    const [lines] = await read([row])
    if (lines) await scan(lines, options, found)
  }
  const isCertain = found.size > 0 || near.length === rows.length
  return isCertain && found.size <= limit ? [...found.values()].sort(compareNewest) : null
}

/**
 * The times that the range of a segment must contain for this transaction. If a clock was wrong, its XID has another
 * time than its begin.
 */
export function timesOf({ xid, beginTime }: { readonly xid: string; readonly beginTime: number }): number[] {
  const time = timeOf(xid)
  return time === 0 || Math.abs(time - beginTime) <= NEAR_MS ? [beginTime] : [beginTime, time]
}

/** The segments that may have what is searched, those with the newest transactions first. */
export function relevant({ filter, after, rows }: Pick<SearchOptions<unknown>, 'filter' | 'after' | 'rows'>): Row[] {
  const time = filter.xid === undefined ? 0 : timeOf(filter.xid)
  const from = filter.from ?? 0
  const to = Math.min(filter.to ?? Number.POSITIVE_INFINITY, after?.begun ?? Number.POSITIVE_INFINITY)
  const isNotable = filter.status?.includes('Rollback')
  const { counted } = filter
  return rows
    .filter(({ to, lag }) => !counted || (lag === undefined ? to >= counted.begunFrom : to + lag >= counted.from))
    .filter((row) => row.to >= from && row.from <= to && (!isNotable || row.kind === NOTABLE))
    .filter((row) => time === 0 || distanceOf(row, time) <= (row.isTight ? NEAR_MS : XID_SLACK_MS))
    .sort((a, b) => b.to - a.to)
}

/** Adds what fits. Of each segment, no more than `limit` can be in the answer. */
async function scan<T>(lines: Buffer, options: SearchOptions<T>, found: Map<string, T>): Promise<void> {
  const { filter, after, limit, clock, view } = options
  /** A transaction may be there twice, if its leader died while it wrote. */
  const fitting = new Set<string>()
  let begun = Number.POSITIVE_INFINITY
  const latest = Math.min(after?.begun ?? begun, filter.to ?? begun)
  const pause = () => new Promise<void>((resolve) => clock.defer(resolve))
  const ranges = await lineRangesOf(lines, needleOf(filter), pause)
  for (const [i, range] of ranges.entries()) {
    if (range.begun > latest || !mayCount(filter, lines, range)) continue
    if (range.begun < (filter.from ?? 0)) break
    if (fitting.size > limit && range.begun < begun) break
    const detail = detailIn(lines.toString('utf8', range.start, range.end))
    if (fits(filter, after, detail)) {
      found.set(detail.xid, view(detail))
      fitting.add(detail.xid)
      begun = range.begun
    }
    if (i % SLICE === SLICE - 1) await pause()
  }
}

async function scanForText<T extends Cursor>(
  row: Row,
  options: SearchOptions<T>,
  found: Map<string, T>
): Promise<void> {
  const { filter, after, limit, clock, view } = options
  const { search, chunks } = options.text!
  let read = 0
  for await (const line of new Sieve(search).lines(chunks(row))) {
    const hit = search.find(detailIn(line))
    if (hit && fits(filter, after, hit)) found.set(hit.xid, view(hit))
    if (found.size > 2 * limit) keepNewest(found, limit)
    if (++read % SLICE === 0) await new Promise<void>((resolve) => clock.defer(resolve))
  }
}
