// Reports the tables that have left their first homes: where they are, why, and what a move waits for.

import type { Layout } from '../../homes/lock-layout.ts'
import type { FragmentLoad } from '../../link/link-frames.ts'
import { shownResource } from '../../wire/shown-resource.ts'
import { hasDrained } from '../automation/move-ends.ts'
import { rateOf } from '../automation/work.ts'
import type { TableStatus } from './table-view.ts'

/** @param loads by fragment */
export function tablesOf({ tables }: Layout, loads: ReadonlyMap<number, FragmentLoad>): TableStatus[] {
  return tables.map((placed) => {
    const { resourceId, table, homes, move, rate } = placed
    return {
      resource: shownResource(resourceId),
      table,
      homes,
      to: move?.to ?? null,
      waitsFor: move?.from.filter((home) => !hasDrained(loads.get(home), move.version)) ?? [],
      rate: rateOf(placed, loads.values()),
      movedAtRate: rate
    }
  })
}
