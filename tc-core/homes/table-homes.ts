// Finds the fragment that guards all rows of a table, so that transactions can begin there.
import { ALL_AT_FIRST, type InitialLayout, lockHomes } from './lock-homes.ts'
import { finalHomes, type LockLayout } from './lock-layout.ts'

/** Returned instead of a fragment for a table with several homes. */
export const SPREAD = -1

export type TableHomes = (resourceId: string, table: string) => number

/** The result follows later changes of `layout`. */
export function tableHomes(initial: InitialLayout, layout: LockLayout): TableHomes {
  const first = initial.fragments === 1 ? ALL_AT_FIRST : initial.lockParts === 1 ? lockHomes(initial) : null
  return (resourceId, table) => {
    const placed = layout.find(resourceId, table)
    const homes = placed ? finalHomes(placed) : []
    if (homes.length > 0) return homes.length === 1 ? homes[0]! : SPREAD
    return first?.of(resourceId, table, '') ?? SPREAD
  }
}
