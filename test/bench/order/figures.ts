// Turns the rounds of the order benchmark into the tables of the terminal and of the manual.
import { cell, formatted, type Spread, spread } from '../report.ts'
import type { WarmUp } from '../warm-up.ts'
import type { Counts } from './counts.ts'
import type { Load } from './load.ts'
import { SHAPES, type Shape } from './shapes.ts'

/** What was measured for one side with one shape. */
export interface Case {
  readonly shape: Shape
  readonly side: string
  readonly warmUp: WarmUp
  /** The rounds with one caller, and those with 32. */
  readonly alone: Load[]
  readonly crowded: Load[]
  readonly counts: Counts
}

export interface Measurement {
  readonly sides: readonly { readonly name: string; readonly what: string }[]
  readonly result: { readonly cases: readonly Case[] }
}

export const medianOf = (rounds: readonly Load[], figure: (round: Load) => number): number =>
  spread(rounds.map(figure))!.median

export const cpuMsOf = ({ cpuMs }: Load): number => cpuMs.first + cpuMs.called + cpuMs.coordinator + cpuMs.databases

/** The time of one caller as a multiple of that without a global transaction, within each round. */
export function slowdownOf({ shape, alone }: Case, cases: readonly Case[]): Spread | null {
  const plain = cases.find((one) => one.shape === shape && one.side === 'plain')
  return plain ? spread(alone.map(({ medianMs }, i) => medianMs / plain.alone[i]!.medianMs)) : null
}

/** The first row is the head. */
function rowsOf({ sides, result }: Measurement, head: string[], cellsOf: (one: Case) => string[]): string[][] {
  const rows = result.cases.map((one) => {
    const { what } = sides.find(({ name }) => name === one.side)!
    return [SHAPES[one.shape].what, what, ...cellsOf(one)]
  })
  return [['order', 'side', ...head], ...rows]
}

export function speedRows(measurement: Measurement): string[][] {
  const counts = ['flushes in series', 'round trips', 'statements']
  const hasPlain = measurement.sides.some(({ name }) => name === 'plain')
  const times = ['one caller, ms', ...(hasPlain ? ['as a ratio'] : []), 'orders per second, 32 callers']
  return rowsOf(measurement, [...counts, ...times], (one) => [
    ...[one.counts.flushes, one.counts.roundTrips, one.counts.statements].map((count) =>
      count === null ? 'not measured' : formatted(count, 0)
    ),
    formatted(
      medianOf(one.alone, ({ medianMs }) => medianMs),
      2
    ),
    ...(hasPlain ? [cell(slowdownOf(one, measurement.result.cases), 1)] : []),
    cell(spread(one.crowded.map(({ perSecond }) => perSecond)), 0)
  ])
}

export function costRows(measurement: Measurement): string[][] {
  const processes = ['first service', 'called services', 'coordinator', 'databases']
  return rowsOf(measurement, [...processes, 'all', 'all, with one caller', 'log, kB'], ({ alone, crowded }) =>
    [
      ...(['first', 'called', 'coordinator', 'databases'] as const).map((key) =>
        medianOf(crowded, ({ cpuMs }) => cpuMs[key])
      ),
      medianOf(crowded, cpuMsOf),
      medianOf(alone, cpuMsOf),
      medianOf(crowded, ({ logBytes }) => logBytes / 1000)
    ].map((figure) => formatted(figure, 2))
  )
}
