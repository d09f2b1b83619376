// Supplies failing-names.ts with the counts and rollback causes of each transaction name, without building the rest of
// the page Traces.
import { percentileOf } from '../../../tc-core/counts/tally.ts'
import type { RollbackShares } from '../../config/options/rollback-shares.ts'
import { candidatesOf } from './candidates.ts'
import type { NameSources } from './failing-names.ts'
import { countsOf, figuresOf } from './figures.ts'
import { rankCauses } from './rollback-causes.ts'
import { Shortfalls, type Sources } from './sources.ts'

export function nameSources(sources: Sources, shares: RollbackShares, now: number): NameSources {
  const shortfalls = new Shortfalls()
  return {
    async figures(range) {
      const counts = await countsOf(sources, { range }, now, shortfalls)
      return { ...figuresOf(counts, now), reasons: [...shortfalls.reasons] }
    },
    async causes(name, range, most) {
      // Further questions to a leader that does not answer would keep `status` waiting.
      if (shortfalls.reasons.size > 0) return rankCauses([], true)
      const filter = { name, exact: true, outcome: 'rolled-back', range } as const
      const ignored = new Shortfalls()
      const counts = await countsOf(sources, filter, now, ignored)
      // The counts are indexed by a transaction's end, but the history by its begin. So the search starts earlier.
      // Otherwise it would miss the slow rollbacks, and report the cause of a few quick ones.
      const tallies = counts.reports.flatMap(({ names }) => names)
      const from = Math.floor(counts.from - 2 * percentileOf(tallies, 0.9))
      const { anyRollbacks } = await candidatesOf(sources, filter, { ...counts, from }, now, ignored)
      const counted = anyRollbacks.filter(({ head }) => head.last >= counts.from)
      return rankCauses(counted.sort((a, b) => a.head.ended - b.head.ended).slice(0, most), true)
    },
    isIntended: (name) => shares(name) === 'off'
  }
}
