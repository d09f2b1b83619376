// Merges the answers of all fragments into one.
import type {
  ConflictReport,
  Cursor,
  FragmentOverview,
  HoldOverview,
  Stage,
  TransactionSummary
} from '../../tc-core/operator/operator.ts'
import { compareNewest } from '../../tc-core/operator/operator-lists.ts'
import { listedOf, problemKeyOf } from '../../tc-core/operator/problem-groups.ts'

/** How many rows, and transactions, a ranking has at most. */
const MAX_RANKED = 10

/** A fragment's part of a list. */
export interface Part {
  readonly items: readonly TransactionSummary[]
  /** The fragment may have further transactions. */
  readonly more: boolean
  /**
   * Where the further transactions begin, if not after the last item: a search may end before it has found anything.
   */
  readonly next?: Cursor | null
}

/** A page ends where a fragment stopped searching: it may have transactions that belong between those of the others. */
export function page(parts: readonly Part[], limit: number): { items: TransactionSummary[]; next: Cursor | null } {
  const ends = parts.flatMap(({ items, more, next }) => (more ? (next ?? items.at(-1) ?? []) : []))
  const end = ends.sort(compareNewest)[0]
  const all = parts.flatMap(({ items }) => items).sort(compareNewest)
  const complete = end ? all.filter((one) => compareNewest(one, end) <= 0) : all
  const items = complete.slice(0, limit)
  const next = complete.length > limit ? items.at(-1) : end
  return { items, next: next ? { begun: next.begun, xid: next.xid } : null }
}

function joinHolds(a: HoldOverview, b: HoldOverview): HoldOverview {
  const since = a.since === null || b.since === null ? null : Math.min(a.since, b.since)
  return { since, undecided: a.undecided + b.undecided, decided: a.decided + b.decided }
}

export function overviewOf(parts: readonly FragmentOverview[]): FragmentOverview {
  const stages: Partial<Record<Stage, number>> = {}
  for (const part of parts) {
    for (const [stage, count] of Object.entries(part.stages) as [Stage, number][])
      stages[stage] = (stages[stage] ?? 0) + count
  }
  const groups: Record<string, number> = {}
  for (const part of parts)
    for (const [key, count] of Object.entries(part.groups ?? groupsIn(part))) groups[key] = (groups[key] ?? 0) + count
  const holds = parts.flatMap(({ hold }) => hold ?? [])
  return {
    stages,
    ...(holds.length > 0 && { hold: holds.reduce(joinHolds) }),
    locks: parts.reduce((sum, { locks }) => sum + locks, 0),
    failed: listedOf(parts.flatMap(({ failed }) => failed)),
    retrying: listedOf(parts.flatMap(({ retrying }) => retrying)),
    paused: listedOf(parts.flatMap(({ paused = [] }) => paused)),
    retryingCount: parts.reduce((sum, part) => sum + (part.retryingCount ?? part.retrying.length), 0),
    groups,
    oldest: parts.flatMap(({ oldest }) => oldest ?? []).sort((a, b) => compareNewest(b, a))[0] ?? null
  }
}

/** Counts the groups in the lists, for Java servers, which do not count them. */
function groupsIn({ failed, retrying, paused = [] }: FragmentOverview): Record<string, number> {
  const groups = Map.groupBy([...failed, ...retrying, ...paused], problemKeyOf)
  return Object.fromEntries([...groups].map(([key, all]) => [key, all.length]))
}

/** A transaction may hold rows in several fragments, and the lock of a row may have moved. */
export function rankingOf(parts: readonly ConflictReport[]): ConflictReport {
  const rows = Map.groupBy(
    parts.flatMap(({ rows }) => rows),
    ({ resource, table, key }) => JSON.stringify([resource, table, key])
  )
  const holders = Map.groupBy(
    parts.flatMap(({ holders }) => holders),
    ({ xid }) => xid
  )
  const firstOf = (xid: string) => Math.min(...holders.get(xid)!.map(({ first }) => first))
  const limits = parts.flatMap(({ limits = [] }) => limits)
  return {
    ...(limits.length > 0 && { limits }),
    refusals: refusalsOf(parts),
    rows: ranked(rows.values()),
    holders: ranked(holders.values()).map((holder) => ({ ...holder, first: firstOf(holder.xid) }))
  }
}

function refusalsOf(parts: readonly { readonly refusals: number }[]): number {
  return parts.reduce((sum, { refusals }) => sum + refusals, 0)
}

/**
 * Each of `groups` has the fragments' entries for one row or one holder. Ranks them by the sum of their refusals, and
 * takes the other fields from the newest entry.
 */
function ranked<T extends { readonly refusals: number; readonly last: number }>(groups: Iterable<T[]>): T[] {
  const all = [...groups].map((group) => ({
    ...group.sort((a, b) => b.last - a.last)[0]!,
    refusals: refusalsOf(group)
  }))
  return all.sort((a, b) => b.refusals - a.refusals || b.last - a.last).slice(0, MAX_RANKED)
}
