// Finds the transaction names whose recent transactions have mostly rolled back. The first line of `status` and the
// console show these as a fact, not as a problem. The source is the counts of the page Traces, which leaders of earlier
// versions keep too.

import { MIN_ROLLBACKS } from '../../problems/rollbacks.ts'
import type { Dashboard, FailingNames } from './views.ts'

/** Periods are widened to whole minutes, so the shortest one is the current minute (ms). */
const [THIS_MINUTE, LAST_MINUTE, TEN_MINUTES] = [1, 60_000, 600_000]
/**
 * A name is judged by the shortest period that has this many transactions, so that a repair shows soon under heavy
 * traffic.
 */
const ENOUGH = 2 * MIN_ROLLBACKS
/** The most names that are reported. Each costs a search in the history. */
const MAX_FAILING_NAMES = 3

type Figures = Pick<Dashboard, 'from' | 'to' | 'names' | 'reasons'>

export interface NameSources {
  figures(range: number): Promise<Figures>
  /** @param most how many rollbacks were counted. The history may have gained later ones since */
  causes(name: string, range: number, most: number): Promise<Dashboard['causes']>
  /** Whether the transactions of a name roll back on purpose. */
  isIntended(name: string): boolean
}

export async function failingNames(sources: NameSources): Promise<FailingNames> {
  const periods = new Map<number, Figures>()
  const figuresOf = async (range: number) =>
    periods.get(range) ?? periods.set(range, await sources.figures(range)).get(range)!
  const recentOf = async (name: string, isLastMinuteEnough: boolean) => {
    for (const range of isLastMinuteEnough ? [THIS_MINUTE, LAST_MINUTE] : [TEN_MINUTES]) {
      const { from, to, names } = await figuresOf(range)
      const { applications = [], count = 0, rolledBack = 0 } = names.find((one) => one.name === name) ?? {}
      if (count >= ENOUGH || range !== THIS_MINUTE)
        return { name, applications, count, rolledBack, ms: Math.round(to - from), range }
    }
  }
  const failing = []
  for (const { name, count, rolledBack } of (await figuresOf(LAST_MINUTE)).names) {
    if (rolledBack === 0 || sources.isIntended(name)) continue
    // Earlier good minutes must not hide a minute that has enough rollbacks by itself.
    const recent = await recentOf(name, count >= ENOUGH || rolledBack >= MIN_ROLLBACKS)
    if (recent && recent.rolledBack >= MIN_ROLLBACKS && recent.rolledBack > recent.count / 2) failing.push(recent)
  }
  failing.sort((a, b) => b.rolledBack - a.rolledBack)
  const items = []
  for (const { range, ...one } of failing.slice(0, MAX_FAILING_NAMES)) {
    const causes = await sources.causes(one.name, range, one.rolledBack)
    items.push({ ...one, causes: { ...causes, sampled: causes.examined !== one.rolledBack } })
  }
  const reasons = new Set([...periods.values()].flatMap((figures) => figures.reasons))
  return { items, matches: failing.length, reasons: [...reasons] }
}
