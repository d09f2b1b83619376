// Ends the moves of tables whose old homes have all reported: see core/locking/drain.ts.

import type { Homes, TableName } from '../../homes/lock-layout.ts'
import type { FragmentLoad } from '../../link/link-frames.ts'
import { shownResource } from '../../wire/shown-resource.ts'
import type { ClusterState } from '../metadata/cluster-state.ts'
import { MoveEnded } from '../metadata/table-placement.ts'
import type { AutomationRule, Proposal, Sample } from './rule.ts'

/** The most tables that one event names. */
const MAX_NAMED = 16

export class MoveEnds implements AutomationRule {
  #loads: Sample['loads'] = new Map()

  observe({ loads }: Sample, _state: ClusterState): void {
    this.#loads = loads
  }

  propose({ layout }: ClusterState): Proposal | null {
    const done = layout.tables.filter(({ move }) =>
      move?.from.every((home) => hasDrained(this.#loads.get(home), move.version))
    )
    if (done.length === 0) return null
    const named = done.slice(0, MAX_NAMED)
    return {
      effects: named.map(({ move }) => ({ type: MoveEnded.code, version: move!.version })),
      event: {
        event: 'moved',
        subject: named.map(nameOfTable).join(', '),
        text: named.map(({ table, move }) => `${table} is guarded by ${nameOfHomes(move!.to)}`).join('; ')
      }
    }
  }
}

/**
 * Whether a home reports that its locks from before the move are gone. Such a report stays true, however old it is, but
 * only for the move that it names.
 */
export function hasDrained(load: FragmentLoad | undefined, version: number): boolean {
  return load?.drained.includes(version) ?? false
}

export function nameOfTable({ resourceId, table }: TableName): string {
  return `${table} of ${shownResource(resourceId)}`
}

export function nameOfHomes(homes: Homes): string {
  if (homes.length === 0) return 'its first home'
  return homes.length === 1 ? `fragment ${homes[0]}` : `${homes.length} fragments`
}
