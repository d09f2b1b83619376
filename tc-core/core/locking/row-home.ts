// Locks and frees rows for transactions of other fragments. This is the side of the home, the fragment that guards the
// rows.
// Answers describe what the log has, so they stay true under the next leader. Repeated requests change nothing.

import type { MessageOf } from '../../base/schema.ts'
import { RowsLocked, RowsUnlocked } from '../model/effects.ts'
import { holdingBytes } from '../model/footprint.ts'
import { parseLockKey, rowName } from '../model/lock-key.ts'
import {
  type BranchNeededResult,
  LayoutOutdated,
  type LockQuery,
  LockQueryResult,
  LockResult,
  type LockRows,
  type Rollbacking,
  RowsFreed,
  type UnlockRows
} from '../model/lock-messages.ts'
import type { Context } from '../step/context.ts'
import { keeps } from '../step/rules.ts'
import { isFenced } from './drain.ts'
import { checkConflict, type Sweep } from './lock-sweep.ts'

type Ask = MessageOf<typeof LockRows>

export function lockRows(f: Context, sweep: Sweep, owner: number, message: Ask): void {
  if (f.queues.size > 0) {
    // The owner repeats its question while the branch waits, which changes nothing. If a later leader of the owner
    // asks, the wait ends.
    if (message.mayWait && f.queues.find(message.branchId)) return
    f.queues.cancel(message.branchId)
  }
  tryRows(f, sweep, owner, message, message.mayWait ? f.queues.deadline : 0)
}

/**
 * Locks all rows or none. If a branch has any rows here, it has all that it asked for.
 * @param until the branch may wait for the rows until then (Unix ms)
 */
function tryRows(f: Context, sweep: Sweep, owner: number, message: Ask, until: number): void {
  const { term, round, xid, branchId, resourceId, lockKey, layout } = message
  const { code: type } = LockResult
  const granted = { type, term, round, locked: true, row: '', holder: '', holderBranchId: 0n, rollbacking: false }
  if (!f.state.locks.holds(xid, branchId)) {
    if (lockKey === '' || isFenced(f, layout))
      return f.send(owner, { type: LayoutOutdated.code, term, round }, 'confirmed')
    const rows = parseLockKey(lockKey)
    const conflict = checkConflict(f, xid, resourceId, rows)
    if (conflict) {
      const retry = (until: number) => tryRows(f, sweep, owner, message, until)
      if (f.queues.add(resourceId, conflict, { xid, branchId, until, retry })) return
      const { xid: holder, rollbacking } = conflict.owner
      const named = { row: rowName(conflict.row), holder, holderBranchId: conflict.branchId, rollbacking }
      return f.send(owner, { ...granted, ...named, locked: false }, 'confirmed')
    }
    // The protocol has no refusal for a lack of memory. Without an answer, the owner asks again and gives up in the
    // end, as if the message were lost.
    if (!f.memory.hasRoomFor(holdingBytes({ resourceId, rows }))) return
    f.emit({ type: RowsLocked.code, xid, branchId, fragment: owner, resourceId, lockKey })
    sweep.locked(xid)
    f.state.tableLoads.locked(resourceId, rows, 'others')
  }
  f.send(owner, granted, keeps(f, 'wait-for-log') ? 'confirmed' : 'now')
}

export function unlockRows(f: Context, owner: number, message: MessageOf<typeof UnlockRows>): void {
  const { xid, branchIds } = message
  for (const branchId of branchIds) {
    f.queues.cancel(branchId)
    unlock(f, xid, branchId)
  }
  f.send(owner, { type: RowsFreed.code, xid, branchIds }, 'eventually')
}

/** Frees the rows of a branch. It may have none: it never asked, or the message is a repetition. */
export function unlock(f: Context, xid: string, branchId: bigint): void {
  if (!f.state.locks.holds(xid, branchId)) return
  f.emit({ type: RowsUnlocked.code, xid, branchId: keeps(f, 'unlock-owner') ? branchId : 0n })
}

/**
 * Notes that a transaction of another fragment rolls back. This is not logged: the next leader learns it from the
 * sweep.
 */
export function rollbacking(f: Context, fragment: number, { xid }: MessageOf<typeof Rollbacking>): void {
  const owner = f.state.locks.owners.get(xid)
  if (owner?.fragment !== fragment) return
  owner.rollbacking = true
  f.queues.holderChanged(xid)
}

export function answerLockQuery(f: Context, asker: number, message: MessageOf<typeof LockQuery>): void {
  const { term, round, xid, resourceId, lockKey, layout } = message
  if (isFenced(f, layout)) return f.send(asker, { type: LayoutOutdated.code, term, round }, 'confirmed')
  const lockable = checkConflict(f, xid, resourceId, parseLockKey(lockKey)) === null
  f.send(asker, { type: LockQueryResult.code, term, round, lockable }, 'confirmed')
}

export function branchNeededResult(f: Context, fragment: number, message: MessageOf<typeof BranchNeededResult>): void {
  const { xid, branchId, needed, rollbacking } = message
  const owner = f.state.locks.owners.get(xid)
  if (owner?.fragment !== fragment) return
  if (rollbacking) owner.rollbacking = true
  if (!needed) unlock(f, xid, branchId)
}
