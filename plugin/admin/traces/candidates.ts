// The transactions that the dashboard can list for a period. Each source gives a limited number, so a week costs no
// more than an hour.
import { page } from '../../../gateway/operations/merge.ts'
import { type Counted, fitsNames } from '../../../tc-core/counts/report.ts'
import { MINUTE_MS, type Outcome, REST, type Tally } from '../../../tc-core/counts/tally.ts'
import { mergeSamples, type Sample } from '../../../tc-core/history/sample.ts'
import { countedAt, type Interval, isWithin } from '../../../tc-core/operator/counted-at.ts'
import type { Cursor, Timeline, TransactionFilter } from '../../../tc-core/operator/operator.ts'
import { compareNewest } from '../../../tc-core/operator/operator-lists.ts'
import { durationOf, MAX_NAME, newHead, shortened, type TraceHead } from '../../../tc-core/telemetry/trace-head.ts'
import { parseCursor } from '../api/cursor.ts'
import { type Counts, stuckRollbacksIn } from './figures.ts'
import { headOf, openTrace } from './recorded.ts'
import { toExamine } from './rollback-causes.ts'
import type { Shortfalls, Sources } from './sources.ts'
import type { TraceFilter } from './views.ts'
import { outcomeOf, stateOf } from './waterfall.ts'

/** The most results of each search. */
const LIMIT = 100
/** How many segments of the history the sample reads, over all fragments together. */
const SAMPLED_SEGMENTS = 12
/**
 * The minimum ages for the searches among live transactions (ms). Each list begins with the newest, so older
 * transactions need searches of their own.
 */
const AGES = [0, 1_000, 30_000]

export interface Candidate {
  readonly head: TraceHead
  /** When it counts, see `countedAt`. One that does not count yet belongs to the present (Unix ms). */
  readonly at: number
  readonly record?: Timeline
}

export interface Candidates {
  readonly all: readonly Candidate[]
  /** Transactions that are stuck now, also if they count in an earlier period. Empty if the period is over. */
  readonly stillStuck: readonly Candidate[]
  /** A sample of the transactions that ended in the whole period, whether or not they stand out. */
  readonly typical: readonly Candidate[]
  /** The rollbacks that were found. `searchedTo` is where the search for them stopped; null if it is complete. */
  readonly rolledBack: readonly Candidate[]
  readonly searchedTo: Cursor | null
  /** The rollbacks of the whole period, whatever their cause. If `areRollbacksDrawn`, they are only a sample. */
  readonly anyRollbacks: readonly Candidate[]
  readonly areRollbacksDrawn: boolean
  readonly unavailable: readonly string[]
}

export async function candidatesOf(
  sources: Sources,
  filter: TraceFilter,
  counts: Counts,
  now: number,
  shortfalls: Shortfalls
): Promise<Candidates> {
  const counted = new Set(counts.reports.flatMap(({ examples }) => examples.map(({ xid }) => xid)))
  const recorded = (record: Timeline): Candidate => ({
    head: headOf(record, now),
    at: countedAt(record) ?? now,
    record
  })
  const period = { from: counts.from, to: counts.to }
  const isCurrent = isWithin(now, period)
  const search = async (wanted: TransactionFilter, after?: Cursor, cause?: string) => {
    const request = { filter: wanted, counted: period, limit: LIMIT, ...(after && { after }), ...(cause && { cause }) }
    const found = await shortfalls.of(
      sources.leaders.askAll({ ask: 'history', timelines: true, withTimeouts: true, ...request })
    )
    return page(found?.answers ?? [], LIMIT)
  }
  const after = filter.after === undefined ? undefined : parseCursor(filter.after)
  const ofRollbacks = { ...searchOf(filter, counts, 'rolled-back'), status: 'Rollbacked' }
  const wantsRollbacks = ['rolled-back', 'failed', undefined].includes(filter.outcome)
  const stuckCount = stuckRollbacksIn(counts.reports)
  const [live, stuckRecords, newest, rollbacks, { traces, unavailable }] = await Promise.all([
    isCurrent ? liveOf(sources, filter, shortfalls) : [],
    stuckCount > 0 ? stuckRollbacksOf(sources, searchOf(filter, counts), shortfalls) : [],
    search(searchOf(filter, counts)),
    search(ofRollbacks, after, filter.cause),
    sources.gather({ since: counts.from })
  ])
  // Leave out traces that seem open, because spans do not show whether a transaction has ended meanwhile. Also leave
  // out traces with neither a name nor an application, which only the span of the begin or of the transaction itself
  // has.
  const isUnrecorded = ({ head }: Pick<Candidate, 'head'>) => !counts.history || head.isJava
  // Whether the spans alone can say when a transaction counts. Otherwise it is taken from the history, which knows
  // whether a leader has lost its times, and from when on a stuck rollback counts.
  const isPlain = (head: TraceHead) =>
    head.isConfirmed && !(head.status.includes('Rollback') && (head.isHindered || head.givenUp))
  const sampled = traces
    .filter(({ head }) => head.application !== '' || head.name !== '')
    .filter(({ head }) => head.ended > 0 || head.isRefused || (head.isJava && stateOf(head) !== 'open'))
    .filter((trace) => isUnrecorded(trace) || trace.head.isRefused || isPlain(trace.head))
    .map(({ head }) => ({ head, at: head.ended || head.last }))
  const open = counts.gateways
    .flatMap(({ open }) => open)
    .map((begun) => ({ ...openTrace(begun, undefined, now), at: now }))
  const examples = (inMemory: boolean) =>
    counts.reports
      .flatMap((report) => (report.inMemory === inMemory ? report.examples : []))
      .map((one) => exampleOf(one, filter, period))
  const services = new Map(traces.map(({ head }) => [head.xid, head.applications]))
  /**
   * Whether a trace fits the filter's name and application. The counts lump surplus names together as REST, so for that
   * name, their examples fit whatever their real name is.
   */
  const isNamed = ({ xid, name, application, applications }: TraceHead) =>
    (filter.name === REST.name && counted.has(xid)) ||
    fitsNames(filter, {
      application,
      name: shortened(name, MAX_NAME),
      services: [...applications, ...(services.get(xid) ?? [])]
    })
  const isWanted = (head: TraceHead) => isNamed(head) && fits(head, filter)
  /** Merges the lists, and applies the filter. If a transaction is in several lists, the last one wins. */
  const fitting = (...lists: (readonly Candidate[])[]) =>
    [...new Map(lists.flat().map((one) => [one.head.xid, one])).values()].filter(
      ({ head, at }) => isWithin(at, period) && isWanted(head)
    )
  const [ended, rolledBack] = [newest.items.map(recorded), rollbacks.items.map(recorded)]
  const unrecorded = sampled.filter(isUnrecorded)
  const drawn = newest.next ? await sampleOf(sources, filter, counts, shortfalls) : null
  const spread = drawn?.items.length ? drawn.items.map(recorded) : ended
  const typical = fitting(
    unrecorded.filter(({ head }) => !head.isOutline),
    spread
  ).sort((a, b) => b.head.start - a.head.start)
  const first = after || filter.cause ? await search(ofRollbacks) : rollbacks
  const areRollbacksDrawn = wantsRollbacks && first.next !== null
  const drawnRollbacks =
    areRollbacksDrawn &&
    (filter.outcome ? drawn : await sampleOf(sources, { ...filter, outcome: 'rolled-back' }, counts, shortfalls))
  const ofHistory: Sample<Timeline> =
    drawnRollbacks && drawnRollbacks.items.length > 0 ? drawnRollbacks : { items: first.items }
  const isRolledBack = ({ head }: Candidate) => stateOf(head) === 'rolled-back'
  const known = fitting(examples(true), unrecorded, ofHistory.items.map(recorded)).filter(isRolledBack)
  const stuck = fitting(stuckRecords.map(recorded)).slice(0, stuckCount)
  const anyRollbacks = toExamine(
    { ...ofHistory, items: known.filter(({ record }) => record) },
    { items: known.filter(({ record }) => !record), total: unrecordedRollbacks(counts) },
    { items: stuck, total: stuck.length && stuckCount }
  )
  return {
    all: fitting(open, examples(true), sampled, live.map(recorded), stuck, examples(false), spread, ended, rolledBack),
    stillStuck: live.map(recorded).filter(({ head }) => stateOf(head) === 'stuck' && isWanted(head)),
    typical: mergeSamples([{ items: typical }], LIMIT).items,
    // Stuck rollbacks have a list of their own, but a cause lists all that it has counted.
    rolledBack: [
      ...fitting(examples(true), unrecorded, rolledBack).filter(isRolledBack),
      ...(filter.cause ? stuck : [])
    ],
    searchedTo: wantsRollbacks ? rollbacks.next : null,
    anyRollbacks,
    areRollbacksDrawn,
    unavailable
  }
}

function unrecordedRollbacks({ reports }: Counts): number {
  const inMemory = reports.filter((report) => report.inMemory)
  const tallies = inMemory.flatMap(({ names }) => names.filter(({ outcome }) => outcome === 'rolled-back'))
  return tallies.reduce((sum, { count }) => sum + count, 0) - stuckRollbacksIn(inMemory)
}

async function sampleOf(
  { leaders }: Sources,
  filter: TraceFilter,
  counts: Counts,
  shortfalls: Shortfalls
): Promise<Sample<Timeline>> {
  // Before this time, the history has only notable transactions left, which are not typical.
  const kept = counts.history?.ordinary ?? 0
  const isRollback = filter.outcome === 'rolled-back' || filter.outcome === 'failed'
  const from = !isRollback && kept < counts.to ? Math.max(counts.from, kept) : counts.from
  const wanted = { ...searchOf(filter, { ...counts, from }), ...(isRollback && { status: 'Rollbacked' }) }
  const busy = counts.reports.filter(({ names }) => names.length > 0).length
  const sampledSegments = Math.max(2, Math.ceil(SAMPLED_SEGMENTS / Math.max(1, busy)))
  const request = { filter: wanted, counted: { from, to: counts.to }, limit: LIMIT, sampledSegments }
  const found = await shortfalls.of(leaders.askAll({ ask: 'history', timelines: true, withTimeouts: true, ...request }))
  return mergeSamples(found?.answers ?? [], LIMIT)
}

/** The counts shorten long names with an ellipsis, which the history would not match. */
const withoutEllipsis = (name: string) => name.replace(/…$/, '')

/**
 * Builds the filter for a search in the history. The history compares names case-sensitively, and a search could stop
 * before it finds a rare name. So the counts supply the exact name, and the latest time at which it occurs.
 */
function searchOf(filter: TraceFilter, counts: Counts, outcome?: Outcome): TransactionFilter {
  const { name, application, minMs } = filter
  // The history is searched by the time of the begin, but a transaction that ends in the period may have begun before
  // it. So the search goes back by the longest duration that the counts know.
  const durations = counts.reports.flatMap(({ names }) => names.map(({ slowest }) => slowest[0]?.[0] ?? 0))
  const period = { from: Math.floor(counts.from - durations.reduce((a, b) => Math.max(a, b), 0)), to: counts.to }
  if (!name && !application && !minMs) return period
  const longEnough = minMs ? { olderThan: Math.floor(minMs) } : {}
  // Estimated counts may lack a name or a minute that has a fitting transaction, so they cannot narrow the search.
  if (counts.reports.some(({ isEstimate }) => isEstimate)) return { ...period, ...longEnough }
  const isWanted = (tally: Tally) => tally.outcome === (outcome ?? tally.outcome)
  const tallies = counts.reports.flatMap(({ names }) => names.filter(isWanted))
  if (outcome && tallies.length === 0) return searchOf(filter, counts)
  const only = (field: 'name' | 'application') => {
    const texts = new Set(tallies.map((tally) => tally[field]))
    return texts.size === 1 && !texts.has(REST[field]) && { [field]: withoutEllipsis([...texts][0]!) }
  }
  const times = counts.reports.flatMap(({ steps }) =>
    steps.flatMap(({ at, tallies }) => (tallies.some(isWanted) ? at : []))
  )
  // The next leader's clock may be behind.
  if (times.length > 0)
    period.to = Math.min(period.to, times.reduce((a, b) => Math.max(a, b)) + counts.step + MINUTE_MS)
  const named = tallies.length === 0 && name ? { name } : only('name')
  return { ...period, ...named, ...only('application'), ...longEnough }
}

async function liveOf(
  { operations }: Sources,
  { minMs = 0, name, exact }: TraceFilter,
  shortfalls: Shortfalls
): Promise<Timeline[]> {
  const overview = await shortfalls.of(operations.overview())
  if (!overview?.oldest) return []
  const found = [...overview.failed, ...overview.retrying, overview.oldest]
  for (const olderThan of new Set(AGES.map((age) => Math.max(age, Math.floor(minMs))))) {
    const filter = { olderThan, ...(exact && name && { name: withoutEllipsis(name) }) }
    const some = await shortfalls.of(operations.transactions(filter, { limit: LIMIT, ended: false }))
    found.push(...(some?.items ?? []))
    if (!some?.next) break
  }
  // The caller of an asynchronous commit already has its answer, so the transaction's age is not its duration.
  return found.filter(({ status, attempts }) => status !== 'AsyncCommitting' || attempts > 0)
}

/** The newest first. Some may have begun before the period, because they count from their decision on. */
async function stuckRollbacksOf(
  { operations }: Sources,
  { from, ...filter }: TransactionFilter,
  shortfalls: Shortfalls
): Promise<Timeline[]> {
  const found: Timeline[] = []
  for (const stage of ['rolling-back', 'failed', 'paused'] as const) {
    const some = await shortfalls.of(operations.transactions({ ...filter, stage }, { limit: LIMIT, ended: false }))
    found.push(...(some?.items ?? []).filter((one) => !one.server && isStuckRollback(headOf(one, 0))))
  }
  return found.sort(compareNewest)
}

const isStuckRollback = (head: TraceHead) => stateOf(head) === 'stuck' && head.status.includes('Rollback')

const STATUS = { committed: 'Committed', 'rolled-back': 'Rollbacked', finished: 'Finished', stuck: '' } as const

function exampleOf(counted: Counted, filter: TraceFilter, { from, to }: Interval): Candidate {
  const { xid, name, application, outcome, begun, ms, givenUp, unconfirmed } = counted
  const end = { status: STATUS[outcome], isHindered: outcome === 'stuck', last: begun + ms, ended: begun + ms }
  // The counts have applied the filter by application.
  return {
    at: counted.at ?? Math.min(Math.max(from, begun + ms), to - 1),
    head: {
      ...newHead(xid, begun),
      name,
      application,
      applications: [filter.application ?? ''],
      givenUp,
      unconfirmed,
      ...end
    }
  }
}

function fits(head: TraceHead, filter: TraceFilter): boolean {
  const ms = durationOf(head)
  const { outcome, minMs = 0, maxMs = ms } = filter
  if (ms < minMs || ms > maxMs) return false
  if (head.isUntimed && (minMs > 0 || filter.maxMs !== undefined)) return false
  if (outcome === 'rolled-back' && isStuckRollback(head)) return true
  return !outcome || outcome === outcomeOf(head) || outcome === stateOf(head)
}
