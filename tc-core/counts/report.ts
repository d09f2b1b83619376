// Adds up the counts of a period, by name and by time. The size of a report does not depend on the traffic.
import { bucketOf, type Key, REST, Sum, startOf, type Tally, talliesIn, timeIn } from './tally.ts'

/** The most examples for each outcome in each minute or hour. */
const EXAMPLES_PER_STEP = 3
const MAX_SLOWEST = 200

export interface CountFilter {
  readonly application?: string | undefined
  readonly name?: string | undefined
  /** `name` must match the whole name, and not only a part. */
  readonly exact?: boolean | undefined
  readonly outcomes?: readonly string[] | undefined
  readonly minMs?: number | undefined
  readonly maxMs?: number | undefined
}

export interface CountQuery extends CountFilter {
  /** The period (Unix ms). Both ends are multiples of `step`, which is a minute or an hour. */
  readonly from: number
  readonly to: number
  readonly step: number
}

export interface Counted extends Key {
  readonly xid: string
  readonly begun: number
  readonly ms: number
}

export interface CountReport {
  readonly names: readonly Tally[]
  /** The counts of each minute or hour, summed over all names. */
  readonly steps: readonly { readonly at: number; readonly tallies: readonly Tally[] }[]
  /** The slowest transactions of the period, and those of each step. */
  readonly examples: readonly Counted[]
  /** When the counts begin (Unix ms); null if there are none. */
  readonly since: number | null
  /** Before this time, there are only counts by the hour. */
  readonly minutesSince: number
  /** The counts are not stored, so they end with their process or leader. */
  readonly inMemory: boolean
}

const contains = (text: string, part: string) => text.toLowerCase().includes(part.toLowerCase())

export function fitsNames(
  { application, name, exact }: CountFilter,
  one: Pick<Key, 'application' | 'name'> & { readonly services: readonly string[] }
): boolean {
  if (name && !(exact ? one.name === name : contains(one.name, name))) return false
  return !application || [one.application, ...one.services].some((text) => contains(text, application))
}

/** The part of a tally that fits. Limits on the duration take whole buckets. */
function fitting(filter: CountFilter, tally: Tally): Tally | [] {
  const { outcomes, minMs = 0, maxMs = Number.POSITIVE_INFINITY } = filter
  if (!fitsNames(filter, tally) || outcomes?.includes(tally.outcome) === false) return []
  if (minMs === 0 && filter.maxMs === undefined) return tally
  const buckets = Object.entries(tally.durations).filter(([n]) => +n >= bucketOf(minMs) && +n <= bucketOf(maxMs))
  const count = buckets.reduce((sum, [, n]) => sum + n, 0)
  const slowest = tally.slowest.filter(([ms]) => ms >= minMs && ms <= maxMs)
  return count === 0 ? [] : { ...tally, count, durations: Object.fromEntries(buckets), slowest }
}

const slowestOf = (all: Counted[], max: number) => all.sort((a, b) => b.ms - a.ms).slice(0, max)

export async function reportOf(
  lines: readonly string[],
  query: CountQuery,
  clock: { defer(then: () => void): void }
): Promise<Pick<CountReport, 'names' | 'steps' | 'examples'>> {
  const wanted = lines.filter((line) => timeIn(line) >= query.from && timeIn(line) < query.to)
  const names = new Sum()
  const steps: CountReport['steps'][number][] = []
  const ofSteps: Counted[] = []
  let slowest: Counted[] = []
  for (const [at, own] of Map.groupBy(wanted, (line) => startOf(timeIn(line), query.step))) {
    const tallies = own.flatMap(talliesIn).flatMap((tally) => fitting(query, tally))
    const examples = tallies.flatMap(({ application, name, outcome, slowest }) =>
      slowest.map(([ms, begun, xid]) => ({ application, name, outcome, ms, begun, xid }))
    )
    for (const same of Map.groupBy(examples, ({ outcome }) => outcome).values())
      ofSteps.push(...slowestOf(same, EXAMPLES_PER_STEP))
    slowest = slowestOf(slowest.concat(examples), MAX_SLOWEST)
    const bare = tallies.map((tally) => ({ ...tally, slowest: [], services: [] }))
    names.add(bare)
    steps.push({ at, tallies: new Sum().add(bare.map((tally) => ({ ...tally, ...REST }))).tallies })
    // Yield to the event loop, so that transactions are served in between.
    await new Promise<void>((resolve) => clock.defer(resolve))
  }
  return { names: names.tallies, steps, examples: [...new Set([...slowest, ...ofSteps])] }
}
