// Finds locks that are no longer needed. A home asks the owner about each lock that blocks a request, and slowly about
// all others. A lock can be left behind when its request arrives late: after the branch was removed, or after the
// leader that sent it was deposed.

import type { MessageOf } from '../../base/schema.ts'
import type { Row } from '../model/lock-key.ts'
import { BranchNeeded, BranchNeededResult } from '../model/lock-messages.ts'
import type { Holding, Owner } from '../model/lock-owner.ts'
import type { Due } from '../model/timers.ts'
import type { Conflict } from '../state/locks.ts'
import type { Context } from '../step/context.ts'
import { keeps } from '../step/rules.ts'

/** Minimum time between two questions about a lock that blocks a request (ms). */
const BLOCKING_AGE_MS = 1000
/** Minimum time between two questions about a lock that blocks no request (ms). */
const QUIET_AGE_MS = 10_000
/** Every PERIOD_MS the sweep checks SLICE branches, and the rest of the last one's transaction. */
const PERIOD_MS = 1000
const SLICE = 256

/**
 * Finds the first of these rows that another transaction owns. If that lock is old, its owner is asked whether it is
 * still needed.
 */
export function checkConflict(f: Context, xid: string, resourceId: string, rows: readonly Row[]): Conflict | null {
  const conflict = f.state.locks.conflict(xid, resourceId, rows)
  if (conflict) f.conflicts.refused(resourceId, conflict.row, xid, conflict.owner.xid, f.now)
  if (conflict && conflict.owner.fragment !== f.state.fragment) {
    const { owner, branchId } = conflict
    askIfOld(f, owner, owner.holdings.find((holding) => holding.branchId === branchId)!, BLOCKING_AGE_MS)
  }
  return conflict
}

function askIfOld(f: Context, { xid, fragment }: Owner, holding: Holding, age: number): void {
  // The last question seems to lie in the future if the clock was set back since.
  if (Math.abs(f.now - Math.abs(holding.checkedAt)) < age || !keeps(f, 'sweep')) return
  holding.checkedAt = -f.now
  f.send(fragment, { type: BranchNeeded.code, xid, branchId: holding.branchId }, 'now')
}

/** The slow sweep over all locks of other fragments' transactions. It rests while there are none. */
export class Sweep implements Due {
  at = 0
  heapIndex = -1
  readonly #f: Context
  #round: Iterator<Owner> | null = null

  constructor(f: Context) {
    this.#f = f
  }

  /** Rows have just been locked for the transaction. */
  locked(xid: string): void {
    const f = this.#f
    f.state.locks.owners.get(xid)!.holdings.at(-1)!.checkedAt = f.now
    this.begin(f.now)
  }

  begin(now: number): void {
    const f = this.#f
    if (this.heapIndex < 0 && f.state.locks.foreign.size > 0) f.timers.set(this, now + PERIOD_MS)
  }

  due(): void {
    const f = this.#f
    this.#round ??= f.state.locks.foreign.values()
    for (let n = 0; n < SLICE;) {
      const { value: owner } = this.#round.next()
      if (!owner) {
        this.#round = null
        break
      }
      n += owner.holdings.length
      for (const holding of owner.holdings) askIfOld(f, owner, holding, QUIET_AGE_MS)
    }
    this.begin(f.now)
  }
}

/**
 * Tells a home whether a branch still needs its rows. A branch that is still being registered counts as needed. The
 * answer waits for the log, so a home frees rows only when the reason is durable.
 */
export function branchNeeded(f: Context, home: number, { xid, branchId }: MessageOf<typeof BranchNeeded>): void {
  const session = f.state.sessions.get(xid)
  const branch = session?.branch(branchId)
  const underWay = branch?.round && !keeps(f, 'ask-again')
  const guessed = !keeps(f, 'never-guess') && f.inherits(branchId)
  const needed = !underWay && !guessed && branch !== undefined && branch.homes.length > 0
  const answer = { type: BranchNeededResult.code, xid, branchId, needed, rollbacking: session?.isRollback ?? false }
  f.send(home, answer, keeps(f, 'linear-answers') ? 'confirmed' : 'now')
}
