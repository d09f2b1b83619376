// The page Traces for a period: exact figures, lists of transactions with their causes, and where the time went.
//
// The lists show open transactions, and ended ones from the history. "Slowest" knows the five slowest transactions of
// every minute, name and outcome. "Latency breakdown" and "Service graph" use a sample of up to 100 transactions from
// the whole period.
import type { Cursor } from '../../../tc-core/operator/operator.ts'
import { compareNewest } from '../../../tc-core/operator/operator-lists.ts'
import { durationOf } from '../../../tc-core/telemetry/trace-head.ts'
import { cursorText, parseCursor } from '../api/cursor.ts'
import { type Candidate, type Candidates, candidatesOf } from './candidates.ts'
import { criticalPath, sharesOf, summed } from './critical-path.ts'
import { countsOf, figuresOf } from './figures.ts'
import { inSlices, type Trace } from './gather.ts'
import { traceOf } from './recorded.ts'
import { type Contact, contactsOf, mapOf } from './resource-map.ts'
import { keyOf, rankCauses } from './rollback-causes.ts'
import { Shortfalls, type Sources } from './sources.ts'
import { treeOf } from './tree.ts'
import type { Dashboard, Share, TraceFilter, TraceSummary } from './views.ts'
import { explained, stateOf, summaryOf } from './waterfall.ts'

const PAGE = 8
const MAX_POINTS = 1_000
/** How many points are reserved for the slowest transactions, and again for those that did not commit. */
const NOTABLE_POINTS = 200
/** How many transactions are looked up at once. Leaders limit concurrent look-ups, and operators need some too. */
const LOOK_UPS = 4

const isTimed = ({ head }: Pick<Candidate, 'head'>) => !head.isUntimed
const cursorOf = ({ head }: Candidate): Cursor => ({ begun: Math.floor(head.start), xid: head.xid })
const newestFirst = (list: readonly Candidate[]) => list.toSorted((a, b) => compareNewest(cursorOf(a), cursorOf(b)))

export async function dashboardOf(
  sources: Sources,
  filter: TraceFilter,
  now: number
): Promise<Omit<Dashboard, 'recording'>> {
  const shortfalls = new Shortfalls()
  const counts = await countsOf(sources, filter, now, shortfalls)
  const figures = figuresOf(counts, now, filter)
  const found = await candidatesOf(sources, filter, counts, now, shortfalls)
  const { all, typical, anyRollbacks } = found
  const { skip = 0 } = filter
  const byDuration = all.filter(isTimed).sort((a, b) => durationOf(b.head) - durationOf(a.head))
  const current = [...new Map([...found.stillStuck, ...all].map((one) => [one.head.xid, one])).values()]
  const newest = (state: TraceSummary['state']) =>
    newestFirst(current.filter(({ head }) => stateOf(head) === state)).slice(0, PAGE)
  const [slowest, stuck, refused] = [byDuration.slice(skip, skip + PAGE), newest('stuck'), newest('refused')]
  const { rolledBack, next } = pageOfRollbacks(found, filter)
  const listed = [...slowest, ...stuck, ...refused, ...rolledBack]
  const { traces, unavailable } = await tracesOf(sources, listed, found, now)
  const summaries = new Map<string, TraceSummary>()
  await inSlices(listed, ({ head, at }) => {
    const trace = traces.get(head.xid)
    summaries.set(head.xid, { ...(trace ? explained(trace) : summaryOf(head)), at: Math.floor(at) })
  })
  // The counts of earlier releases have examples whose durations nobody has observed.
  const isStillTimed = ({ head }: Candidate) => summaries.get(head.xid)?.ms !== null
  const shown = (list: readonly Candidate[]) => list.map(({ head }) => summaries.get(head.xid)!)
  return {
    ...figures,
    history: counts.history,
    traces: current.length,
    points: pointsOf(byDuration.filter(isStillTimed)),
    slowest: shown(slowest.filter(isStillTimed)).sort((a, b) => (b.ms ?? 0) - (a.ms ?? 0)),
    nextSkip: skip + PAGE < byDuration.length ? skip + PAGE : null,
    causes: rankCauses(anyRollbacks, found.areRollbacksDrawn || anyRollbacks.length < figures.total.rolledBack),
    rolledBack: shown(rolledBack),
    next: next && cursorText(next),
    stuck: shown(stuck),
    refused: shown(refused),
    failed: shown(
      newestFirst([...stuck, ...refused, ...rolledBack.filter(({ head }) => stateOf(head) !== 'stuck')]).slice(0, PAGE)
    ),
    ...(await timeIn(typical.flatMap(({ head }) => traces.get(head.xid) ?? []).filter(isTimed))),
    unavailable,
    reasons: [...shortfalls.reasons]
  }
}

function pageOfRollbacks({ rolledBack, searchedTo, anyRollbacks }: Candidates, { after, cause }: TraceFilter) {
  const start = after === undefined ? null : parseCursor(after)
  const isWanted = (one: Candidate) =>
    (!start || compareNewest(start, cursorOf(one)) < 0) && (!cause || keyOf(one) === cause)
  const rest = newestFirst(rolledBack).filter(
    (one) => isWanted(one) && (!searchedTo || compareNewest(cursorOf(one), searchedTo) <= 0)
  )
  // The search may end before it reaches an older incident, of which the sample has examples.
  const listed = cause && rest.length === 0 ? newestFirst(anyRollbacks).filter(isWanted) : rest
  return { rolledBack: listed.slice(0, PAGE), next: rest.length > PAGE ? cursorOf(rest[PAGE - 1]!) : searchedTo }
}

function pointsOf(byDuration: readonly Candidate[]): TraceSummary[] {
  const shuffled = byDuration.toSorted((a, b) => a.head.rank - b.head.rank)
  const unusual = shuffled.filter(({ head }) => stateOf(head) !== 'committed' || head.givenUp || head.unconfirmed)
  const points = new Set([...byDuration.slice(0, NOTABLE_POINTS), ...unusual.slice(0, NOTABLE_POINTS), ...shuffled])
  return [...points].slice(0, MAX_POINTS).map(({ head, at }) => ({ ...summaryOf(head), at: Math.floor(at) }))
}

/** Builds the whole traces of the listed and the typical transactions, as far as their spans or records still exist. */
async function tracesOf({ gather, operations }: Sources, listed: readonly Candidate[], found: Candidates, now: number) {
  const wanted = new Map([...found.typical, ...listed].map((one) => [one.head.xid, one]))
  const ranks = Array.from(wanted.values(), ({ head }) => head.rank).join()
  const gathered = await gather({ ranks }, found.unavailable)
  const unknown = listed.filter(({ head, record }) => !record?.events && !head.isRefused)
  // A transaction that cannot be read now is listed without its cause.
  const shortfalls = new Shortfalls()
  while (unknown.length > 0 && shortfalls.reasons.size === 0) {
    const some = unknown.splice(0, LOOK_UPS).map(async ({ head, at }) => {
      const record = await shortfalls.of(operations.transaction(head.xid))
      if (record) wanted.set(head.xid, { head, at, record })
    })
    await Promise.all(some)
  }
  const traces = new Map(gathered.traces.map((trace) => [trace.head.xid, trace]))
  await inSlices(wanted, ([xid, { head, record }]) => {
    const sampled = traces.get(xid)
    if (record) traces.set(xid, traceOf(record, sampled, now))
    // The spans may lack the end, or the time since the last request.
    else if (sampled && !sampled.head.ended) sampled.head = head
  })
  return { traces, unavailable: [...found.unavailable, ...gathered.unavailable] }
}

async function timeIn(traces: readonly Trace[]): Promise<Pick<Dashboard, 'examined' | 'shares' | 'map'>> {
  const shares: Share[] = []
  const contacts: Contact[][] = []
  await inSlices(traces, (trace) => {
    const nodes = treeOf(trace)
    const path = criticalPath(trace, nodes)
    shares.push(...sharesOf(path).map((share) => ({ ...share, ms: share.ms / traces.length })))
    contacts.push(contactsOf(trace, nodes, path))
  })
  return { examined: traces.length, shares: summed(shares), map: mapOf(contacts.flat()) }
}
