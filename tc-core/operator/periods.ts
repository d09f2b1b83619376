// Joins the periods in which a search cannot find everything, so that their list stays short.
import type { Omission } from './operator.ts'

export type Period = Required<Omission>

/** Periods with less time between them are one (ms). */
const NEAR_MS = 60_000

export const isPeriod = (omission: Omission): omission is Period => omission.from !== undefined

/** At most `max` of each kind. The nearest are joined first, so the result covers all that was given. */
export function joinPeriods(periods: readonly Period[], max: number): Period[] {
  return [...Map.groupBy(periods, ({ kind }) => kind).values()].flatMap((same) => {
    same.sort((a, b) => a.from - b.from)
    for (let near = NEAR_MS; ; near *= 2) {
      const joined: Period[] = []
      for (const one of same) {
        const last = joined.at(-1)
        if (last && one.from - last.to <= near) joined[joined.length - 1] = { ...last, to: Math.max(last.to, one.to) }
        else joined.push(one)
      }
      if (joined.length <= max) return joined
    }
  })
}
