// Finds the processes whose clocks differ. No process knows the right time, so the time that most of them share counts
// as right.
import { MAX_CLOCK_DIFFERENCE_MS } from '../../tc-core/base/wall-clock.ts'
import { type Finding, found } from './finding.ts'

const MAX_NAMED = 3

export interface ClockReading {
  /** Such as `node n1`. */
  readonly name: string
  /** How far this clock is ahead of the clock of the process that took the readings. */
  readonly aheadMs: number
}

export function* ofClocks({ clocks = [] }: { readonly clocks?: readonly ClockReading[] }): Iterable<Finding> {
  // Sorted, so that all processes say the same if there is a tie.
  const all = clocks.toSorted((a, b) => (a.name < b.name ? -1 : 1))
  const near = (one: ClockReading) =>
    all.filter(({ aheadMs }) => Math.abs(aheadMs - one.aheadMs) <= MAX_CLOCK_DIFFERENCE_MS)
  const [most = []] = all.map(near).sort((a, b) => b.length - a.length)
  const other = most
    .slice(0, MAX_NAMED)
    .map(({ name }) => name)
    .join(', ')
  for (const { name, aheadMs } of all.filter((one) => !most.includes(one)))
    yield found('clocks', name, { seconds: Math.round((aheadMs - most[0]!.aheadMs) / 1_000), other })
}
