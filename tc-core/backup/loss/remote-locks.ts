// A branch whose rows have another home is in two logs. If one of them has lost records, the other tells what it lacks.
import { BranchAdded, RowsLocked, RowsUnlocked } from '../../core/model/effects.ts'
import { rowsAtHomes, writeLockKey } from '../../core/model/lock-key.ts'
import { branchNumber, type State } from '../../core/state/state.ts'
import { BranchType } from '../../wire/messages/codes.ts'
import type { AddedBranch, Salvage } from './salvage.ts'

/**
 * The branches that hold rows at other homes, and that were registered after the owner's state. They are all of AT, so
 * any service with the resource can finish them.
 */
export function branchesAtHomes(owner: State, homes: readonly State[]): AddedBranch[] {
  const holdings = homes.flatMap(({ fragment: home, locks }) =>
    [...locks.foreign.values()]
      .filter(({ fragment }) => fragment === owner.fragment)
      .flatMap(({ xid, holdings }) =>
        holdings.map(({ branchId, resourceId, rows }) => ({ xid, branchId, resourceId, rows, home }))
      )
      .filter(({ branchId }) => branchNumber(branchId) > owner.lastBranch)
  )
  return [...Map.groupBy(holdings, ({ branchId }) => branchId)]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([branchId, parts]) => ({
      type: BranchAdded.code,
      xid: parts[0]!.xid,
      branchId,
      branchType: BranchType.AT,
      resourceId: parts[0]!.resourceId,
      clientId: '',
      lockKey: parts.map(({ rows }) => writeLockKey(rows)).join(';'),
      applicationData: '',
      rowsLocked: false,
      homes: parts.map(({ home, rows }) => ({ home, rows: rows.length })),
      idempotencyKey: 0n
    }))
}

/**
 * Gives a home the locks that the branches of other fragments need, and no others.
 * @param owners the states of all fragments, with their decisions applied
 */
export function restoreLocks(home: Salvage, owners: readonly State[]): void {
  const { fragment: here, locks } = home.state
  for (const { xid, fragment, holdings } of [...locks.foreign.values()])
    for (const branchId of new Set(holdings.map(({ branchId }) => branchId)))
      if (!owners[fragment]?.sessions.get(xid)?.branch(branchId)?.homes.length)
        home.emit({ type: RowsUnlocked.code, xid, branchId })
  for (const { fragment, sessions } of owners)
    for (const { xid, branches } of sessions.values())
      for (const { branchId, resourceId, lockKey, homes } of branches) {
        const rows = rowsAtHomes(lockKey, homes).flatMap(([at, rows]) => (at === here ? rows : []))
        // With a conflict, the home had refused the branch.
        if (rows.length === 0 || locks.holds(xid, branchId) || locks.conflict(xid, resourceId, rows)) continue
        home.emit({ type: RowsLocked.code, xid, branchId, fragment, resourceId, lockKey: writeLockKey(rows) })
      }
}
