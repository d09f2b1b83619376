// Frees rows: in this fragment by an effect, at other homes by messages that are repeated until each home has
// confirmed.
// The log holds what homes have not confirmed yet (debts), so a new leader continues.

import { MAX_BRANCH_IDS } from '../../base/limits.ts'
import type { MessageOf } from '../../base/schema.ts'
import { BranchRemoved, HomeFreed, RowsUnlocked, SessionEnded } from '../model/effects.ts'
import { type Branch, type Debt, isOwed, type Session } from '../model/global-session.ts'
import { Rollbacking, type RowsFreed, UnlockRows } from '../model/lock-messages.ts'
import type { Due } from '../model/timers.ts'
import type { Context } from '../step/context.ts'
import { keeps } from '../step/rules.ts'

/** First and longest delay before homes that have not confirmed are told again (ms). The delay doubles each time. */
const FIRST_REPEAT_MS = 200
const LAST_REPEAT_MS = 10_000

/** Tells the homes to free a transaction's rows until all have confirmed. */
export class Unlock implements Due {
  at = 0
  heapIndex = -1
  readonly #f: Context
  readonly #session: Session
  #repeat = FIRST_REPEAT_MS
  /** When homes were told of the newest debts (Unix ms); 0 if an earlier leader did that. */
  #toldAt = 0
  #repeatedAt = 0

  constructor(f: Context, session: Session) {
    this.#f = f
    this.#session = session
  }

  /** Tells the homes of new debts, which are the last ones in the list. */
  begin(): void {
    const f = this.#f
    const { debts } = this.#session
    tellHomes(f, this.#session, debts.slice(debts.findLastIndex((debt) => debt.told) + 1))
    this.#toldAt = f.now
    this.#repeatedAt &&= f.now
    this.#repeat = FIRST_REPEAT_MS
    f.timers.set(this, f.now + this.#repeat)
  }

  due(): void {
    const f = this.#f
    const isUnderWay = ({ home, told }: Debt) => told && f.unlocking.isBehind(home, this.#toldAt, this.#repeat, f.now)
    const lost = this.#session.debts.filter((debt) => !isUnderWay(debt))
    if (lost.length > 0) this.#repeatedAt = f.now
    tellHomes(f, this.#session, lost)
    this.#repeat = Math.min(this.#repeat * 2, LAST_REPEAT_MS)
    f.timers.set(this, f.now + this.#repeat)
  }

  confirmed(home: number): void {
    // If this leader has sent nothing yet, the confirmation answers an earlier leader, and says nothing about the
    // home's speed.
    if (this.#toldAt + this.#repeatedAt > 0)
      this.#f.unlocking.answered(home, this.#toldAt, this.#f.now, this.#repeatedAt)
  }
}

/** Frees the rows of a branch, or of all branches if branchId is 0n, at all their homes. */
export function freeRows(f: Context, session: Session, branchId: bigint): void {
  const { xid, branches } = session
  const isAway = (branch: Branch | undefined) => branch !== undefined && branch.homes.length > 0
  const away = branchId === 0n ? branches.some(isAway) : isAway(session.branch(branchId))
  if (away || f.state.locks.holds(xid, branchId)) f.emit({ type: RowsUnlocked.code, xid, branchId })
  if (!away) return
  session.unlock ??= new Unlock(f, session)
  session.unlock.begin()
}

/** Removes a branch and frees its rows. */
export function dropBranch(f: Context, session: Session, branch: Branch): void {
  const { branchId } = branch
  f.calls.drop(branch)
  freeRows(f, session, branchId)
  f.emit({ type: BranchRemoved.code, xid: session.xid, branchId })
}

/**
 * Tells the homes that the transaction rolls back, so that requests that must not wait for its rows fail at once. If
 * the message is lost, they wait as for any other transaction.
 */
export function tellRollbacking(f: Context, { xid, branches }: Session): void {
  const homes = new Set(branches.flatMap((branch) => branch.homes.map((share) => share.home)))
  for (const home of homes) f.send(home, { type: Rollbacking.code, xid }, 'confirmed')
}

/** Continues with the debts in the log at the next tick. */
export function resumeUnlock(f: Context, session: Session, now: number): void {
  if (session.debts.length === 0) return
  session.unlock = new Unlock(f, session)
  f.timers.set(session.unlock, now)
}

/**
 * Sends each home the branches whose rows it should free. The messages wait for the log: until it has the reason, the
 * rows belong to the branch.
 */
function tellHomes(f: Context, { xid }: Session, debts: readonly Debt[]): void {
  const release = keeps(f, 'decision-first') ? 'confirmed' : 'now'
  // Most transactions have one debt, and grouping it takes longer than all the rest.
  const byHome = debts.length === 1 ? [[debts[0]!.home, debts] as const] : Map.groupBy(debts, (debt) => debt.home)
  for (const [home, owed] of byHome) {
    for (const branchIds of batches(owed)) f.send(home, { type: UnlockRows.code, xid, branchIds }, release)
    for (const debt of owed) debt.told = true
  }
}

/** Handles a home's confirmation. After the last one, a transaction that is over can be removed. */
export function rowsFreed(f: Context, home: number, { xid, branchIds }: MessageOf<typeof RowsFreed>): void {
  const session = f.state.sessions.get(xid)
  if (!session) return
  const paid = session.debts.filter(isOwed(home, branchIds))
  if (paid.length === 0) return
  session.unlock?.confirmed(home)
  const isLast = paid.length === session.debts.length
  if (isLast) f.timers.remove(session.unlock!)
  if (isLast && session.isOver) f.emit({ type: SessionEnded.code, xid, status: session.status })
  else for (const branchIds of batches(paid)) f.emit({ type: HomeFreed.code, xid, home, branchIds })
}

/** The ids of the branches, in batches that fit into a message or an effect. */
function batches(debts: readonly Debt[]): bigint[][] {
  const ids = debts.map((debt) => debt.branchId)
  if (ids.length <= MAX_BRANCH_IDS) return [ids]
  return Array.from({ length: Math.ceil(ids.length / MAX_BRANCH_IDS) }, (_, n) =>
    ids.slice(n * MAX_BRANCH_IDS, (n + 1) * MAX_BRANCH_IDS)
  )
}
