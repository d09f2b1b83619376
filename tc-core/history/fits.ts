// Which transactions of the history fit a filter. Most are ruled out without reading their JSON.
import { countedAt, type Interval, isWithin } from '../operator/counted-at.ts'
import { GIVE_UP_NOTE } from '../operator/given-up.ts'
import type { Cursor, TransactionDetail, TransactionFilter } from '../operator/operator.ts'
import { compareNewest, nameFits, timelineIn } from '../operator/operator-lists.ts'
import { causeKeyOf } from '../operator/rollback-causes.ts'
import { namesXid } from '../wire/xid.ts'

export type Filter = TransactionFilter & {
  readonly withTimeouts?: boolean
  readonly cause?: string
  /** See FragmentRequest. Segments that do not say when their transactions ended are read back to `begunFrom`. */
  readonly counted?: Interval & { readonly begunFrom: number }
}

/** Both the field and the note of an unconfirmed commit have this word. */
const UNCONFIRMED = 'unconfirmed'

/** A part of a transaction's line that has to be there if the transaction fits. */
export function needleOf(filter: Filter): Buffer | null {
  const { xid, row, name, resource, application, group, status, cause, givenUp } = filter
  if (givenUp) return Buffer.from(GIVE_UP_NOTE)
  if (filter.unconfirmed) return Buffer.from(UNCONFIRMED)
  // Tables and keys are separate in the line. A key may contain colons, and its last part is in it in any case.
  const key = row?.slice(row.lastIndexOf(':') + 1)
  // The most specific one first.
  const text = [xid, key, cause?.slice(cause.indexOf(':') + 1), name, resource, application, group, status].find(
    (one) => one !== undefined && one !== ''
  )
  return text === undefined ? null : Buffer.from(JSON.stringify(text).slice(1, -1))
}

export function fits(filter: Filter, after: Cursor | undefined, detail: TransactionDetail): boolean {
  const { xid, application, group, name, stage, status, resource, row, from, to, olderThan, exact } = filter
  const { begun, duration = 0, branchList } = detail
  return (
    (after === undefined || compareNewest(after, detail) < 0) &&
    (xid === undefined || namesXid(xid, detail.xid)) &&
    (from === undefined || begun >= from) &&
    (to === undefined || begun < to) &&
    (filter.counted === undefined || isWithin(countedAt(detail), filter.counted)) &&
    (olderThan === undefined || duration >= olderThan) &&
    (stage === undefined || detail.stage === stage) &&
    (status === undefined ||
      detail.status === status ||
      (filter.withTimeouts === true && detail.status === `Timeout${status}`)) &&
    filter.problem === undefined &&
    (filter.givenUp === undefined || filter.givenUp === Boolean(detail.givenUp)) &&
    (filter.unconfirmed === undefined || filter.unconfirmed === Boolean(detail.unconfirmed)) &&
    nameFits(detail.application, application, exact) &&
    nameFits(detail.group, group, exact) &&
    nameFits(detail.name, name, exact) &&
    (resource === undefined || branchList.some((branch) => nameFits(branch.resource, resource, exact))) &&
    (row === undefined || concernsRow(detail, row)) &&
    (filter.cause === undefined || causeKeyOf(timelineIn(detail)) === filter.cause)
  )
}

/**
 * The cause counts too, because a transaction that was rolled back for a locked row never got a branch with that row.
 */
function concernsRow({ branchList, cause }: TransactionDetail, row: string): boolean {
  if (cause?.row !== undefined && [cause.row, cause.row.slice(cause.row.indexOf(':') + 1)].includes(row)) return true
  return branchList.some(({ rows }) => rows.some(({ table, key }) => key === row || `${table}:${key}` === row))
}

const NEWLINE = 0x0a
const BEGUN = Buffer.from('"begun":')
const ENDED = Buffer.from('"ended":')

/** Where a transaction is in the lines of a segment. */
export interface LineRange {
  readonly begun: number
  readonly start: number
  readonly end: number
}

/** Bytes that are looked through without a pause: less than a millisecond. */
const SLICE_BYTES = 256 * 1024

/** The transactions that may fit, the newest first. */
export async function lineRangesOf(
  lines: Buffer,
  needle: Buffer | null,
  pause: () => Promise<void>
): Promise<LineRange[]> {
  const ranges: LineRange[] = []
  for (let start = 0; start < lines.length;) {
    const newline = lines.indexOf(NEWLINE, start + SLICE_BYTES)
    const end = newline < 0 ? lines.length : newline + 1
    for (const range of lineRangesIn(lines.subarray(start, end), needle)) {
      ranges.push({ begun: range.begun, start: start + range.start, end: start + range.end })
    }
    start = end
    await pause()
  }
  return ranges.sort((a, b) => b.begun - a.begun)
}

function lineRangesIn(lines: Buffer, needle: Buffer | null): LineRange[] {
  const ranges: LineRange[] = []
  for (let at = 0; at < lines.length;) {
    const found = needle ? lines.indexOf(needle, at) : at
    if (found < 0) break
    const start = needle ? Math.max(at, lines.lastIndexOf(NEWLINE, found) + 1) : at
    const next = lines.indexOf(NEWLINE, found)
    const end = next < 0 ? lines.length : next
    ranges.push({ begun: timeIn(lines, BEGUN, start), start, end })
    at = end + 1
  }
  return ranges
}

/** False if the transaction has ended before the period that the filter wants, and so cannot count in it. */
export function mayCount({ counted }: Filter, lines: Buffer, { start }: LineRange): boolean {
  return !counted || timeIn(lines, ENDED, start) >= counted.from
}

/**
 * Reads a time of a line. A client's text cannot be mistaken for it, because JSON puts a backslash before
 * its quotes.
 */
function timeIn(lines: Buffer, field: Buffer, start: number): number {
  let time = 0
  for (let i = lines.indexOf(field, start) + field.length; ; i++) {
    const digit = lines[i]! - 48
    if (!(digit >= 0 && digit <= 9)) return time
    time = time * 10 + digit
  }
}
