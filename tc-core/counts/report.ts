// Adds up the counts of a period, by name and by time. The size of a report does not depend on the traffic.
import {
  bucketOf,
  type Example,
  type Key,
  middleOf,
  REST,
  Sum,
  startOf,
  type Tally,
  talliesIn,
  timedIn,
  timeIn
} from './tally.ts'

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
  /** A time in the step that counts it (Unix ms). Releases before 3.0 send none. */
  readonly at?: number
  readonly givenUp?: true
  readonly unconfirmed?: true
}

export interface CountReport {
  /** In place of examples, these tallies and those of the steps have only their longest duration. */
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
  /** Some transactions are so near a limit on the duration that they may be on its other side. */
  readonly isEstimate?: boolean
  /** The periods in which a crash has lost counts (Unix ms). */
  readonly gaps?: readonly { readonly from: number; readonly to: number }[]
  /** How many of the counted rollbacks have not ended, because they are stuck. */
  readonly stuckRollbacks?: number
}

const contains = (text: string, part: string) => text.toLowerCase().includes(part.toLowerCase())

export function fitsNames(
  { application, name, exact }: CountFilter,
  one: Pick<Key, 'application' | 'name'> & { readonly services: readonly string[] }
): boolean {
  if (name && !(exact ? one.name === name : contains(one.name, name))) return false
  return !application || [one.application, ...one.services].some((text) => contains(text, application))
}

/**
 * The part of a tally that fits. Only the durations of its examples are known exactly. The others count by the middle
 * of their bucket.
 */
function fitting(filter: CountFilter, tally: Tally, onEstimate: () => void): Tally | [] {
  const { outcomes, minMs = 0, maxMs = Number.POSITIVE_INFINITY } = filter
  if (!fitsNames(filter, tally) || outcomes?.includes(tally.outcome) === false) return []
  if (minMs === 0 && filter.maxMs === undefined) return tally
  const isWithin = (ms: number) => ms >= minMs && ms <= maxMs
  const slowest = tally.slowest.filter(([ms]) => isWithin(ms))
  const ceiling = tally.slowest.at(-1)?.[0] ?? Number.POSITIVE_INFINITY
  const durations: Tally['durations'] = {}
  for (const [key, all] of Object.entries(tally.durations)) {
    const bucket = Number(key)
    const among = (examples: readonly Example[]) => examples.filter(([ms]) => bucketOf(ms) === bucket).length
    const others = ceiling < minMs ? 0 : all - among(tally.slowest)
    const isCut = (minMs > 0 && bucket === bucketOf(minMs)) || (ceiling > maxMs && bucket === bucketOf(maxMs))
    if (others > 0 && isCut) onEstimate()
    const count = among(slowest) + (isWithin(Math.min(middleOf(bucket), ceiling)) ? others : 0)
    if (count > 0) durations[bucket] = count
  }
  const count = timedIn({ ...tally, durations })
  return count === 0 ? [] : { ...tally, count, durations, slowest }
}

const withLongest = (tally: Tally): Tally => ({
  ...tally,
  slowest: tally.slowest.slice(0, 1).map(([ms]) => [ms, 0, '']),
  services: []
})

function examplesIn({ application, name, outcome, slowest }: Tally, from: number, step: number): Counted[] {
  return slowest.map(([ms, begun, xid, givenUp, unconfirmed]) => ({
    application,
    name,
    outcome,
    ms,
    begun,
    at: Math.min(Math.max(from, begun + ms), from + step - 1),
    xid,
    ...(givenUp && { givenUp }),
    ...(unconfirmed && { unconfirmed })
  }))
}

const slowestOf = (all: Counted[], max: number) => all.sort((a, b) => b.ms - a.ms).slice(0, max)

export async function reportOf(
  lines: readonly string[],
  query: CountQuery,
  clock: { defer(then: () => void): void }
): Promise<Pick<CountReport, 'names' | 'steps' | 'examples' | 'isEstimate'>> {
  const wanted = lines.filter((line) => timeIn(line) >= query.from && timeIn(line) < query.to)
  const names = new Sum()
  const steps: CountReport['steps'][number][] = []
  const ofSteps: Counted[] = []
  let slowest: Counted[] = []
  let isEstimate = false
  for (const [at, own] of Map.groupBy(wanted, (line) => startOf(timeIn(line), query.step))) {
    const all = own.flatMap(talliesIn)
    const lost = new Set(all.flatMap(({ lost = [] }) => lost))
    const tallies = all.flatMap((tally) => fitting(query, tally, () => (isEstimate = true)))
    const examples = tallies.flatMap((tally) => examplesIn(tally, at, query.step)).filter(({ xid }) => !lost.has(xid))
    for (const same of Map.groupBy(examples, ({ outcome }) => outcome).values())
      ofSteps.push(...slowestOf(same, EXAMPLES_PER_STEP))
    slowest = slowestOf(slowest.concat(examples), MAX_SLOWEST)
    names.add(tallies)
    steps.push({ at, tallies: new Sum().add(tallies.map((tally) => ({ ...tally, ...REST }))).tallies.map(withLongest) })
    // Yield to the event loop, so that transactions are served in between.
    await new Promise<void>((resolve) => clock.defer(resolve))
  }
  return { names: names.tallies.map(withLongest), steps, examples: [...new Set([...slowest, ...ofSteps])], isEstimate }
}
