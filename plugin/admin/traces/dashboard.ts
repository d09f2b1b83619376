// Where the time of recent transactions went. Lists and rates come from the heads of all traces, the rest from the spans of a few.
import { durationOf, type TraceHead } from '../../../tc-core/telemetry/trace-head.ts'
import { causeOf } from './cause.ts'
import { criticalPath, sharesOf, summed } from './critical-path.ts'
import { countOf, fairSample, latencyOf, type Sampled, smallerSample } from './estimates.ts'
import { type Gather, inSlices } from './gather.ts'
import { type Contact, contactsOf, mapOf } from './resource-map.ts'
import { treeOf } from './tree.ts'
import type { Cause, Dashboard, Share, TraceFilter } from './views.ts'
import { outcomeOf, summaryOf } from './waterfall.ts'

const MAX_LISTED = 8
const MAX_NAMES = 50
const MAX_POINTS = 1_000
/** Points for the slowest traces, and as many for failed ones. */
const NOTABLE_POINTS = 100
const MAX_EXAMINED = 200
/** Spans that are read for the sample, and again for the causes in the lists. */
const MAX_SPANS = 5_000

export async function dashboardOf(
  gather: Gather,
  filter: TraceFilter,
  now: number
): Promise<Omit<Dashboard, 'recording'>> {
  const to = Math.min(filter.to ?? now, now)
  const since = Math.floor(filter.from ?? Math.max(0, to - filter.range))
  const { traces, thinnings, unavailable } = await gather({ since })
  // Without its begin and its own span, nothing says what a trace is.
  const known = traces.map(({ head }) => head).filter((head) => head.application !== '' || head.name !== '')
  const heads = known.filter((head) => fits(head, filter))
  // The time before the first trace would lower the rates of a process that has just started.
  const from =
    filter.from ??
    Math.max(
      since,
      known.reduce((first, { start }) => Math.min(first, start), to - 1000)
    )
  const sample = fairSample(heads, thinnings)
  const slowest = heads.toSorted((a, b) => durationOf(b) - durationOf(a))
  const failed = heads.filter(hasFailed).sort((a, b) => b.start - a.start)
  const byRank = heads.toSorted((a, b) => Number(b.weight > 0) - Number(a.weight > 0) || a.rank - b.rank)
  const points = new Set([
    ...slowest.slice(0, NOTABLE_POINTS),
    ...byRank.filter(hasFailed).slice(0, NOTABLE_POINTS),
    ...byRank
  ])
  const lists = [slowest.slice(0, MAX_LISTED), failed.slice(0, MAX_LISTED)] as const
  const examined = smallerSample(sample, MAX_EXAMINED, MAX_SPANS)
  const { causes, ...details } = await examine(gather, examined, lists.flat(), unavailable)
  const withCause = (head: TraceHead) => ({
    ...summaryOf(head),
    ...(causes.has(head.xid) && { cause: causes.get(head.xid)! })
  })
  const seconds = Math.max(1, to - from) / 1000
  return {
    from,
    to,
    traces: heads.length,
    sampled: sample.length < heads.length || sample.some(({ weight }) => weight > 1),
    sample: sample.length,
    examined: examined.length,
    total: figuresOf(sample, seconds),
    names: Array.from(
      Map.groupBy(sample, ({ head }) => head.name),
      ([name, same]) => ({ name, ...figuresOf(same, seconds) })
    )
      .sort((a, b) => b.count - a.count)
      .slice(0, MAX_NAMES),
    points: [...points].slice(0, MAX_POINTS).map(summaryOf),
    slowest: lists[0].map(withCause),
    failed: lists[1].map(withCause),
    ...details
  }
}

const hasFailed = (head: TraceHead) => ['failed', 'stuck'].includes(outcomeOf(head))
const contains = (text: string, part: string) => text.toLowerCase().includes(part.toLowerCase())

function fits(head: TraceHead, { application, name, outcome, minMs = 0, maxMs, from = 0, to }: TraceFilter): boolean {
  const ms = durationOf(head)
  if (ms < minMs || ms > (maxMs ?? ms) || head.start < from || head.start > (to ?? head.start)) return false
  if (outcome && outcome !== outcomeOf(head)) return false
  return (
    (!name || contains(head.name, name)) &&
    (!application || head.applications.some((one) => contains(one, application)))
  )
}

function figuresOf(sample: readonly Sampled[], seconds: number): Dashboard['total'] {
  const count = countOf(sample)
  const failures = countOf(sample.filter(({ head }) => hasFailed(head)))
  return {
    count,
    rate: count / seconds,
    failures,
    ...latencyOf(sample.filter(({ head }) => outcomeOf(head) !== 'open'))
  }
}

async function examine(
  gather: Gather,
  sample: readonly Sampled[],
  listed: readonly TraceHead[],
  silent: readonly string[]
) {
  let room = MAX_SPANS
  const explained = [...new Set(listed)].sort((a, b) => a.spans - b.spans).filter(({ spans }) => (room -= spans) >= 0)
  const ranks = [...sample.map(({ head }) => head), ...explained].map(({ rank }) => rank).join()
  const { traces, unavailable } = await gather({ ranks }, silent)
  const weights = new Map(sample.map(({ head, weight }) => [head.xid, weight]))
  const count = countOf(sample)
  const causes = new Map<string, Cause>()
  const shares: Share[][] = []
  const contacts: Contact[][] = []
  await inSlices(traces, (trace) => {
    const { head } = trace
    const nodes = treeOf(trace)
    const path = criticalPath(nodes)
    if (listed.some(({ xid }) => xid === head.xid)) causes.set(head.xid, causeOf(head, nodes, path))
    const weight = weights.get(head.xid)
    if (weight === undefined) return
    shares.push(sharesOf(path).map((share) => ({ ...share, ms: (share.ms * weight) / count })))
    contacts.push(contactsOf(nodes, head.application, weight))
  })
  return {
    causes,
    shares: summed(shares.flat()),
    map: mapOf(contacts.flat()),
    unavailable: [...silent, ...unavailable]
  }
}
