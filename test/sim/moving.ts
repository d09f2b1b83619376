// Moves the tables of a run from home to home all the time, whatever the load is. Also has a bug in the end of moves.
import { MoveEnds } from '../../tc-core/cluster/automation/move-ends.ts'
import type { AutomationRule, Proposal, Sample } from '../../tc-core/cluster/automation/rule.ts'
import type { ClusterState } from '../../tc-core/cluster/metadata/cluster-state.ts'
import { MoveBegun } from '../../tc-core/cluster/metadata/table-placement.ts'
import { isSameTable, type TableName } from '../../tc-core/homes/lock-layout.ts'
import type { Random } from '../tc-core/core/random.ts'
import type { Names } from './names.ts'

/** One for all nodes. */
export class Shuffle implements AutomationRule {
  isStopped = false
  readonly #names: Names
  readonly #random: Random
  #turn = 0
  #next: (TableName & { readonly to: readonly number[] }) | null = null

  constructor(names: Names, random: Random) {
    this.#names = names
    this.#random = random
  }

  observe(_: Sample, { total }: ClusterState): void {
    const random = this.#random
    const to = new Set(Array.from({ length: random.below(4) }, () => random.below(total)))
    const { resources, tables } = this.#names
    const table = { resourceId: random.pick(resources), table: tables[this.#turn++ % tables.length]!, to: [...to] }
    this.#next = !this.isStopped && random.next() < 0.5 ? table : null
  }

  propose({ layout, total }: ClusterState): Proposal | null {
    const next = this.#next
    if (
      !next ||
      next.to.some((home) => home >= total) ||
      layout.tables.some((one) => one.move && isSameTable(one, next))
    )
      return null
    return {
      effects: [{ type: MoveBegun.code, ...next, rate: 0 }],
      event: { event: 'move', subject: next.resourceId, text: `to ${next.to}` }
    }
  }
}

/** With the bug `named-report`, any report of a home ends a move, until the returned function is called. */
export function endMovesWrongly(bug: string | undefined): () => void {
  const { observe } = MoveEnds.prototype
  const reported = new Set<number>()
  if (bug === 'named-report')
    MoveEnds.prototype.observe = function (sample, state) {
      for (const { fragment, drained = [] } of sample.loads.values()) if (drained.length > 0) reported.add(fragment)
      const drained = state.layout.tables.flatMap(({ move }) => move?.version ?? [])
      const loads = [...sample.loads].map(
        ([home, load]) => [home, reported.has(home) ? { ...load, drained } : load] as const
      )
      observe.call(this, { ...sample, loads: new Map(loads) }, state)
    }
  return () => Object.assign(MoveEnds.prototype, { observe })
}
