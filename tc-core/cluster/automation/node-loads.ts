// Adds up the loads of fragments by node and table, as the average of some samples.
import type { TableName } from '../../homes/lock-layout.ts'
import type { Sample } from './rule.ts'
import { cpuOf, workOf, workOfTable } from './work.ts'

/** Per second. */
export interface TableWork extends TableName {
  readonly work: number
  readonly branches: number
  readonly rows: number
}

export interface NodeLoad {
  readonly name: string
  /** The node's CPU use in its quietest sample (percent). */
  readonly busy: number
  /** See work.ts. */
  readonly work: number
  /** The open fragments that the node leads. */
  readonly fragments: readonly number[]
  readonly tables: readonly TableWork[]
}

/**
 * Averages `samples`, which must all have the same leaders. The result is sorted by name, so that all nodes plan alike.
 */
export function averageLoads(samples: readonly Sample['loads'][], isOpen: (fragment: number) => boolean): NodeLoad[] {
  const share = 1 / samples.length
  const byNode = Map.groupBy(
    samples.flatMap((loads) => [...loads.values()]),
    ({ leader }) => leader
  )
  const nodes = [...byNode].map(([name, loads]) => {
    const byTable = Map.groupBy(
      loads.flatMap((load) => load.tables.map((table) => ({ ...table, work: workOfTable(table, load) }))),
      ({ resourceId, table }) => JSON.stringify([resourceId, table])
    )
    const tables = [...byTable.values()].map((all) => ({
      resourceId: all[0]!.resourceId,
      table: all[0]!.table,
      work: share * sum(all, ({ work }) => work),
      branches: share * sum(all, ({ first, others }) => first + others),
      rows: share * sum(all, ({ rows }) => rows)
    }))
    return {
      name,
      busy: Math.min(...loads.map(cpuOf)),
      work: share * sum(loads, workOf),
      fragments: [...new Set(loads.map(({ fragment }) => fragment))].filter(isOpen).sort((a, b) => a - b),
      tables
    }
  })
  return nodes.sort((a, b) => (a.name < b.name ? -1 : 1))
}

export function sum<T>(items: readonly T[], amount: (item: T) => number): number {
  return items.reduce((total, item) => total + amount(item), 0)
}
