// The counts of transactions with one application, name and outcome. Tallies are plain JSON, and can be added up.
import { GlobalStatus } from '../wire/messages/codes.ts'

export const MINUTE_MS = 60_000
export const HOUR_MS = 60 * MINUTE_MS
export const DAY_MS = 24 * HOUR_MS
/** A day more than a week, so that the first day of a week is whole. */
export const KEPT_MS = 8 * DAY_MS

export const startOf = (at: number, step: number): number => at - (at % step)

/** `stuck`: phase two was never completed. `finished`: the transaction has ended, but its outcome is unknown. */
export type Outcome = 'committed' | 'rolled-back' | 'stuck' | 'finished'

export function outcomeOf(status: number): Outcome {
  if (status === GlobalStatus.Committed) return 'committed'
  if (status === GlobalStatus.Rollbacked || status === GlobalStatus.TimeoutRollbacked) return 'rolled-back'
  return status === GlobalStatus.Finished ? 'finished' : 'stuck'
}

export interface Key {
  readonly application: string
  readonly name: string
  readonly outcome: Outcome
}

/** Stands for all names above the limit. */
export const REST = { application: '', name: '(other)' } as const

export type Example = readonly [ms: number, begun: number, xid: string, ...marks: Marks]
type Marks = readonly [givenUp?: boolean, unconfirmed?: boolean]

export interface Tally extends Key {
  count: number
  /** Transactions by `bucketOf` their duration. Those without a known duration are only in `count`. */
  readonly durations: Record<number, number>
  /** The slowest first. They lead from a figure to the history without a search. */
  readonly slowest: Example[]
  /** The applications that had branches. */
  readonly services: string[]
  /** The XIDs of examples that must not be shown, because the history has lost their times. */
  lost?: readonly string[]
}

export const MAX_EXAMPLES = 5
const MAX_SERVICES = 16
const MAX_LOST = 10 * MAX_EXAMPLES
/** The most tallies in a sum. Each process limits its names, but a sum may have those of many processes and hours. */
export const MAX_TALLIES = 1_000
/**
 * Each bucket is 15 % wider than the one before, so its middle is within 7.3 % of its durations. Stored counts depend
 * on this factor.
 */
const LOG_GROWTH = Math.log(1.15)

export const bucketOf = (ms: number): number => (ms < 1 ? 0 : 1 + Math.round(Math.log(ms) / LOG_GROWTH))
export const middleOf = (bucket: number): number => (bucket === 0 ? 0 : Math.exp((bucket - 1) * LOG_GROWTH))

export function newTally({ application, name, outcome }: Key): Tally {
  return { application, name, outcome, count: 0, durations: {}, slowest: [], services: [] }
}

/** Counts a transaction. Returns whether it is among the slowest so far. */
export function countIn(
  tally: Tally,
  ms: number,
  begun: number,
  xid: string,
  givenUp = false,
  unconfirmed = false
): boolean {
  const { durations, slowest } = tally
  const bucket = bucketOf(ms)
  tally.count++
  durations[bucket] = (durations[bucket] ?? 0) + 1
  if (slowest.length === MAX_EXAMPLES && ms <= slowest[MAX_EXAMPLES - 1]![0]) return false
  const marks: Marks = unconfirmed ? [givenUp, true] : givenUp ? [true] : []
  addExamples(tally, [[ms, begun, xid, ...marks]])
  return true
}

function addExamples({ slowest }: Tally, examples: readonly Example[]): void {
  slowest.push(...examples)
  slowest.sort((a, b) => b[0] - a[0]).splice(MAX_EXAMPLES)
}

export function addService({ services }: Pick<Tally, 'services'>, service: string): void {
  if (services.length < MAX_SERVICES && !services.includes(service)) services.push(service)
}

export const timedIn = ({ durations }: Tally): number => Object.values(durations).reduce((sum, n) => sum + n, 0)

/** The duration that this share of the transactions did not exceed (ms); 0 if there are none. */
export function percentileOf(tallies: readonly Tally[], share: number): number {
  const buckets = tallies.flatMap(({ durations }) => Object.entries(durations)).sort(([a], [b]) => +a - +b)
  let left = Math.ceil(share * buckets.reduce((sum, [, count]) => sum + count, 0))
  return middleOf(Number(buckets.find(([, count]) => (left -= count) <= 0)?.[0] ?? 0))
}

/** Adds up tallies with the same key, without changing them. */
export class Sum {
  readonly #tallies = new Map<string, Tally>()

  get tallies(): Tally[] {
    return [...this.#tallies.values()]
  }

  add(tallies: Iterable<Tally>): this {
    for (const tally of tallies) {
      const sum = this.#of(tally)
      sum.count += tally.count
      for (const bucket in tally.durations)
        sum.durations[bucket] = (sum.durations[bucket] ?? 0) + tally.durations[bucket]!
      addExamples(sum, tally.slowest)
      for (const service of tally.services) addService(sum, service)
      if (tally.lost) sum.lost = [...(sum.lost ?? []), ...tally.lost].slice(-MAX_LOST)
    }
    return this
  }

  #of(key: Key, max = MAX_TALLIES): Tally {
    const { application, name, outcome } = key
    const id = `${outcome} ${application.length} ${application}${name}`
    let tally = this.#tallies.get(id)
    if (!tally && this.#tallies.size >= max) return this.#of({ ...REST, outcome }, Number.POSITIVE_INFINITY)
    if (!tally) this.#tallies.set(id, (tally = newTally(key)))
    return tally
  }
}

/** The tallies of a minute or an hour are kept as one line of text, which is parsed only if its time is wanted. */
export const lineOf = (at: number, tallies: Iterable<Tally>): string => `${at} ${JSON.stringify([...tallies])}`
export const timeIn = (line: string): number => Number.parseInt(line, 10)
export const talliesIn = (line: string | undefined): Tally[] => (line ? JSON.parse(line.slice(line.indexOf(' '))) : [])

/** Adds a line to the one of its minute or hour. */
export function addLine(lines: Map<number, string>, step: number, line: string): void {
  const at = startOf(timeIn(line), step)
  lines.set(at, lineOf(at, new Sum().add(talliesIn(lines.get(at))).add(talliesIn(line)).tallies))
}
