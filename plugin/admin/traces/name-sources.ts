// The counts and causes of each name, without the rest of the page Traces.
import type { NameSources } from '../../problems/failing-names.ts'
import type { RollbackShares } from '../../problems/rollback-shares.ts'
import { candidatesOf } from './candidates.ts'
import { countsOf, figuresOf } from './figures.ts'
import { rankCauses } from './rollback-causes.ts'
import { Gaps, type Sources } from './sources.ts'

export function nameSources(sources: Sources, shares: RollbackShares, now: number): NameSources {
  const gaps = new Gaps()
  return {
    async figures(range) {
      const counts = await countsOf(sources, { range }, now, gaps)
      return { ...figuresOf(counts, now), reasons: [...gaps.reasons] }
    },
    async causes(name, range, most) {
      // Further questions to a leader that does not answer would keep `status` waiting.
      if (gaps.reasons.size > 0) return rankCauses([], true)
      const filter = { name, exact: true, outcome: 'rolled-back', range } as const
      const ignored = new Gaps()
      const counts = await countsOf(sources, filter, now, ignored)
      const { anyRollbacks } = await candidatesOf(sources, filter, counts, now, ignored)
      return rankCauses(anyRollbacks.toSorted((a, b) => a.head.ended - b.head.ended).slice(0, most), true)
    },
    isIntended: (name) => shares(name) === 'off'
  }
}
