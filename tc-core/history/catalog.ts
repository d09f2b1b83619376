// The catalog lists the segments of the history, and decides what is merged or deleted next. Every segment contains the
// catalog of its time, so the newest one tells everything, and one write changes it.
import type { Period } from '../operator/periods.ts'

/** Ordinary transactions were committed at the first attempt, and soon. All others are notable, and kept longer. */
export const ORDINARY = 0
export const NOTABLE = 1
export type Kind = typeof ORDINARY | typeof NOTABLE
export const KINDS = [NOTABLE, ORDINARY] as const

/** The catalog's entry for one segment. */
export interface Row {
  readonly n: number
  readonly kind: Kind
  /** How often its transactions were merged into a larger segment. */
  readonly level: number
  readonly count: number
  /**
   * All transactions of the segment began between `from` and `to` (Unix ms). If the timestamp in an XID is far from the
   * transaction's begin, the range includes that timestamp too.
   */
  readonly from: number
  readonly to: number
  /** How long after `to` the last of its transactions has ended (ms). Versions before 3.0 did not note it. */
  readonly lag?: number | undefined
  /**
   * Each XID's timestamp is within seconds of the range from `from` to `to`. Versions before 0.5 allowed ten minutes.
   */
  readonly isTight?: boolean
  /** The segment's writer has noted in the catalog what it left out. Versions before 0.11 did not. */
  readonly notesOmissions?: boolean
  /** Some of the segment's transactions lack rows or arguments. */
  readonly hasShortened?: boolean
  /** The segment's size in the store, and unpacked, in bytes. */
  readonly bytes: number
  readonly unpacked: number
}

export interface Catalog {
  /** The record of the log up to which all ended transactions are in the history, or were left out for good. */
  readonly upTo: number
  /** In the order in which they were written. */
  readonly rows: readonly Row[]
  /** The numbers of segments that are no longer needed, and are still to be deleted. */
  readonly dead: readonly number[]
  /**
   * The segments that were deleted last. They are deleted once more, because a frozen process may have written one
   * meanwhile.
   */
  readonly deleted: readonly number[]
  /**
   * Below this number, the placeholders of deleted segments are gone too, except for a few that stay forever: see
   * segments.ts.
   */
  readonly swept: number
  /** See `reachOf`. */
  readonly forgotten?: readonly [number, number]
  /** The periods in which the transactions began that were left out. */
  readonly omissions?: readonly Period[]
  /** Only for counts: the ids of the last writes. */
  readonly writes?: readonly string[]
}

export const NOTHING: Catalog = { upTo: 0, rows: [], dead: [], deleted: [], swept: 0 }

export interface CatalogLimits {
  /** The space for each kind. */
  readonly bytes: readonly [number, number]
  /** Transactions that began earlier are forgotten (Unix ms). */
  readonly since: number
  /** A segment with a later time was written while a clock was wrong. */
  readonly now?: number
}

/** This many small segments are merged into a larger one, unless it would exceed the following sizes. */
const MERGED = 8
const MAX_MERGED_BYTES = 512 * 1024
const MAX_MERGED_UNPACKED = 8 * 1024 * 1024
/**
 * The most segments of each kind, so that one kind cannot displace the other. The catalog is in every segment, so it
 * must stay small.
 */
export const MAX_ROWS = 2_000

/** Adds a segment, and takes out those that it replaces, and the oldest ones that exceed a limit. */
export function withSegment(catalog: Catalog, row: Row, replaced: readonly Row[], limits: CatalogLimits): Catalog {
  const before = catalog.rows.filter((one) => !replaced.includes(one))
  const bytes = [0, 0]
  const counts = [0, 0]
  const kept: Row[] = []
  const forgotten = reachOf(catalog)
  for (const one of [...before, row].reverse()) {
    bytes[one.kind]! += one.bytes
    const fits = bytes[one.kind]! <= limits.bytes[one.kind] && one.to >= limits.since && ++counts[one.kind]! <= MAX_ROWS
    // The new segment stays in any case, because it holds the catalog.
    if (one === row || fits) kept.push(one)
    else forgotten[one.kind] = Math.max(forgotten[one.kind], Math.min(one.to, limits.now ?? one.to))
  }
  kept.reverse()
  const stays = new Set(kept)
  const dead = [...catalog.dead, ...catalog.rows.filter((one) => !stays.has(one)).map(({ n }) => n)]
  return { ...catalog, rows: kept, dead, forgotten }
}

/** The small segments to merge next, the oldest first; null if there are not enough. */
export function dueMerge({ rows }: Catalog): readonly Row[] | null {
  for (const kind of KINDS) {
    const last = rows.filter((row) => row.kind === kind).slice(-MERGED)
    const sum = (size: (row: Row) => number) => last.reduce((total, row) => total + size(row), 0)
    const isLevel = last.length === MERGED && last.every(({ level }) => level === last[0]!.level)
    if (isLevel && sum((row) => row.bytes) <= MAX_MERGED_BYTES && sum((row) => row.unpacked) <= MAX_MERGED_UNPACKED)
      return last
  }
  return null
}

/** For each kind, the time since which no transaction was deleted (Unix ms); 0 if none ever was. */
export function reachOf({ rows, forgotten }: Catalog): [number, number] {
  // Versions before 0.5 did not note what they deleted.
  const of = (kind: Kind) => forgotten?.[kind] ?? rows.find((row) => row.kind === kind)?.from ?? 0
  return [of(ORDINARY), of(NOTABLE)]
}
