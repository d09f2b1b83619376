// The transactions that the dashboard can list for a period. Each source gives a limited number, so a week costs no
// more than an hour.
import { page } from '../../../gateway/operations/merge.ts'
import { type Counted, fitsNames } from '../../../tc-core/counts/report.ts'
import { REST } from '../../../tc-core/counts/tally.ts'
import type { Cursor, Timeline, TransactionFilter } from '../../../tc-core/link/operator.ts'
import { durationOf, newHead, type TraceHead } from '../../../tc-core/telemetry/trace-head.ts'
import { parseCursor } from '../api/cursor.ts'
import type { Counts } from './figures.ts'
import { headOf, openTrace } from './recorded.ts'
import type { Gaps, Sources } from './sources.ts'
import type { TraceFilter } from './views.ts'
import { outcomeOf, stateOf } from './waterfall.ts'

/** Of each search. */
const LIMIT = 100
/** Lists of live transactions begin with the newest, so older ones need searches of their own (ms). */
const AGES = [0, 1_000, 30_000]

export interface Candidate {
  readonly head: TraceHead
  readonly record?: Timeline
}

export interface Candidates {
  readonly all: readonly Candidate[]
  /** The latest that ended, whether or not they stand out. */
  readonly latest: readonly Candidate[]
  /** Rollbacks, and where the search for them has ended; null if it is complete. */
  readonly rolledBack: readonly Candidate[]
  readonly searchedTo: Cursor | null
  readonly unavailable: readonly string[]
}

export async function candidatesOf(
  sources: Sources,
  filter: TraceFilter,
  counts: Counts,
  now: number,
  gaps: Gaps
): Promise<Candidates> {
  const recorded = (record: Timeline): Candidate => ({ head: headOf(record, now), record })
  const search = async (more: TransactionFilter, after?: Cursor) => {
    const request = { filter: { ...searchOf(filter, counts), ...more }, limit: LIMIT, ...(after && { after }) }
    const found = await gaps.of(
      sources.leaders.askAll({ ask: 'history', timelines: true, withTimeouts: true, ...request })
    )
    return page(found?.answers ?? [], LIMIT)
  }
  const after = filter.after === undefined ? undefined : parseCursor(filter.after)
  const [live, newest, rollbacks, { traces, unavailable }] = await Promise.all([
    counts.from <= now ? liveOf(sources, filter, gaps) : [],
    search({}),
    search({ status: 'Rollbacked' }, after),
    sources.gather({ since: counts.from })
  ])
  // Spans do not show whether a transaction is still open. Without its begin and its own span, nothing says what it is.
  const sampled = traces.filter(
    ({ head }) =>
      (head.application !== '' || head.name !== '') &&
      (head.ended > 0 || head.isRefused || (head.isJava && stateOf(head) !== 'open'))
  )
  const isUnrecorded = ({ head }: Candidate) => !counts.history || head.isJava
  const open = counts.gateways.flatMap(({ open }) => open).map((begun) => openTrace(begun, undefined, now))
  const examples = (inMemory: boolean) =>
    counts.reports
      .flatMap((report) => (report.inMemory === inMemory ? report.examples : []))
      .map((one) => exampleOf(one, filter))
  const services = new Map(traces.map(({ head }) => [head.xid, head.applications]))
  /** Of one transaction, the last source counts. */
  const fitting = (...lists: (readonly Candidate[])[]) =>
    [...new Map(lists.flat().map((one) => [one.head.xid, one])).values()].filter(({ head }) =>
      fits(head, services.get(head.xid) ?? [], filter, counts)
    )
  const [ended, rolledBack] = [newest.items.map(recorded), rollbacks.items.map(recorded)]
  const unrecorded = sampled.filter(isUnrecorded)
  return {
    all: fitting(open, examples(true), sampled, live.map(recorded), examples(false), ended, rolledBack),
    latest: fitting(
      unrecorded.filter(({ head }) => !head.isOutline),
      ended
    )
      .sort((a, b) => b.head.start - a.head.start)
      .slice(0, LIMIT),
    rolledBack: fitting(examples(true), unrecorded, rolledBack).filter(({ head }) => stateOf(head) === 'rolled-back'),
    searchedTo: ['rolled-back', 'failed', undefined].includes(filter.outcome) ? rollbacks.next : null,
    unavailable
  }
}

/** The history compares names with their case, and would search a long time for a rare one. The counts help with both. */
function searchOf({ name, application, minMs, from, to }: TraceFilter, counts: Counts): TransactionFilter {
  const period = { from: from ?? counts.from, to: to === undefined ? counts.to : to + 1 }
  if (!name && !application && !minMs) return period
  const names = new Set(counts.reports.flatMap(({ names }) => names.map(({ name }) => name)))
  // Counts shorten long names.
  const only = names.size === 1 && !names.has(REST.name) ? [...names][0]!.replace(/…$/, '') : names.size === 0 && name
  const times = counts.reports.flatMap(({ steps }) =>
    steps.flatMap(({ at, tallies }) => (tallies.length > 0 ? at : []))
  )
  if (times.length > 0) period.to = Math.min(period.to, times.reduce((a, b) => Math.max(a, b)) + 2 * counts.step)
  return { ...period, ...(only && { name: only }), ...(minMs && { olderThan: Math.floor(minMs) }) }
}

async function liveOf(
  { operations }: Sources,
  { minMs = 0, name, exact }: TraceFilter,
  gaps: Gaps
): Promise<Timeline[]> {
  const overview = await gaps.of(operations.overview())
  if (!overview?.oldest) return []
  const found = [...overview.failed, ...overview.retrying, overview.oldest]
  for (const olderThan of new Set(AGES.map((age) => Math.max(age, Math.floor(minMs))))) {
    const filter = { olderThan, ...(exact && name && { name }) }
    const some = await gaps.of(operations.transactions(filter, { limit: LIMIT, ended: false }))
    found.push(...(some?.items ?? []))
    if (!some?.next) break
  }
  // Its caller has its answer, so its age is not its duration.
  return found.filter(({ status, attempts }) => status !== 'AsyncCommitting' || attempts > 0)
}

const STATUS = { committed: 'Committed', 'rolled-back': 'Rollbacked', finished: 'Finished', stuck: '' } as const

function exampleOf({ xid, name, application, outcome, begun, ms }: Counted, filter: TraceFilter): Candidate {
  const end = { status: STATUS[outcome], isHindered: outcome === 'stuck', last: begun + ms, ended: begun + ms }
  // The counts have applied the filter by application.
  return { head: { ...newHead(xid, begun), name, application, applications: [filter.application ?? ''], ...end } }
}

function fits(head: TraceHead, services: readonly string[], filter: TraceFilter, counts: Counts): boolean {
  const ms = durationOf(head)
  const { outcome, minMs = 0, maxMs = ms, from = 0, to = counts.to } = filter
  if (ms < minMs || ms > maxMs || head.start < from || head.start > to) return false
  if (outcome && outcome !== outcomeOf(head) && outcome !== stateOf(head)) return false
  return fitsNames(filter, { ...head, services: [...head.applications, ...services] })
}
