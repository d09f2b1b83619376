// Supplies failing-names.ts with the counts and rollback causes of each transaction name, without building the rest of
// the page Traces.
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
      const { anyRollbacks } = await candidatesOf(sources, filter, counts, now, ignored)
      return rankCauses(anyRollbacks.toSorted((a, b) => a.at - b.at).slice(0, most), true)
    },
    isIntended: (name) => shares(name) === 'off'
  }
}
