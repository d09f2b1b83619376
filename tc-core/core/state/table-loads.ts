// Counts the locks that a fragment grants, by table, so that the cluster can move or spread busy tables. A note of the
// leader, not state.

import { MAX_PLACED_NAME } from '../../homes/lock-layout.ts'
import type { FragmentLoad, TableLoad } from '../../link/link-frames.ts'
import type { Row } from '../model/lock-key.ts'

/** Tables that are counted between two reports, and the busiest ones that are reported. */
const MAX_COUNTED = 1_024
const MAX_REPORTED = 32

type Counted = { -readonly [field in keyof TableLoad]: TableLoad[field] }

export class TableLoads {
  readonly #byResource = new Map<string, Map<string, Counted>>()
  #all: Counted[] = []
  begins = 0
  lockMessages = 0

  /** @param kind see TableLoad. It applies to the first table, and any further ones count as `others`. */
  locked(resourceId: string, rows: readonly Row[], kind: 'first' | 'others'): void {
    let counted: Counted | undefined
    let previous: string | undefined
    for (const { table } of rows) {
      if (table !== previous) {
        counted = this.#byResource.get(resourceId)?.get(table) ?? this.#add(resourceId, table)
        if (counted) counted[previous === undefined ? kind : 'others']++
        previous = table
      }
      if (counted) counted.rows++
    }
  }

  #add(resourceId: string, table: string): Counted | undefined {
    if (this.#all.length >= MAX_COUNTED || resourceId.length + table.length > MAX_PLACED_NAME) return undefined
    // A copy, because the name of a table is a slice of a lock key, which would stay in memory with it.
    const counted = { resourceId, table: structuredClone(table), first: 0, others: 0, rows: 0 }
    this.#all.push(counted)
    this.#byResource.set(resourceId, (this.#byResource.get(resourceId) ?? new Map()).set(counted.table, counted))
    return counted
  }

  /** The counts since the last call. */
  take(): Pick<FragmentLoad, 'tables' | 'begins' | 'lockMessages'> {
    const { begins, lockMessages } = this
    const tables = this.#all.sort((a, b) => b.first + b.others - a.first - a.others).slice(0, MAX_REPORTED)
    this.#all = []
    this.#byResource.clear()
    this.begins = this.lockMessages = 0
    return { tables, begins, lockMessages }
  }
}
