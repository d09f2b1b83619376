// What a saga's engine says: its answers to phase-two calls, and the statuses that it reports by itself.
import { BranchStatus, BranchType, GlobalStatus } from '../../wire/messages/codes.ts'
import { failWaiting } from '../locking/remote-locks.ts'
import { dropBranch, freeRows } from '../locking/unlock.ts'
import { type Branch, canCommitAsync, type Direction, type Pass, type Session } from '../model/global-session.ts'
import type { Release } from '../model/release.ts'
import type { Context } from '../step/context.ts'
import { decisionOf, directionOf, isStopped, isTimeout } from '../step/direction.ts'
import { keeps } from '../step/rules.ts'
import { changeStatus, end, giveUp, newPass, retryLater, retryStatus } from './pass.ts'
import { startPass } from './phase-two.ts'

export function sagaAnswered(f: Context, session: Session, branchStatus: number): void {
  const pass = session.pass!
  pass.outstanding--
  answer(f, session, pass, branchStatus)
}

/** The answers to each call by which an engine says that the saga has ended. */
const ENDS: Readonly<Record<Direction, readonly number[]>> = {
  commit: [BranchStatus.PhaseTwo_Committed, BranchStatus.PhaseTwo_Rollbacked, BranchStatus.PhaseOne_Failed],
  rollback: [BranchStatus.PhaseTwo_Rollbacked]
}

/** Handles an answer that no pass waits for. */
export function sagaAnsweredLate(f: Context, session: Session, kind: Direction, branchStatus: number): void {
  if (decisionOf(session) !== kind && keeps(f, 'one-direction')) return
  if (session.pass || (isStopped(session) && !ENDS[kind].includes(branchStatus))) return
  session.pass = newPass({ kind, retrying: true, waiting: [] })
  answer(f, session, session.pass, branchStatus)
}

function answer(f: Context, session: Session, pass: Pass, branchStatus: number): void {
  if (pass.kind === 'commit') commitAnswered(f, session, pass, branchStatus)
  else rollbackAnswered(f, session, pass, branchStatus)
}

function commitAnswered(f: Context, session: Session, pass: Pass, branchStatus: number): void {
  switch (branchStatus) {
    case BranchStatus.PhaseTwo_Committed:
      return ended(f, session, GlobalStatus.Committed, 'now')
    case BranchStatus.PhaseTwo_Rollbacked:
      return ended(f, session, GlobalStatus.Rollbacked, 'now')
    case BranchStatus.PhaseOne_Failed:
      return ended(f, session, GlobalStatus.Finished, 'now')
    case BranchStatus.PhaseTwo_RollbackFailed_Retryable:
      // The engine has decided to compensate, and its decision counts.
      return retryStatus(f, session, pass, GlobalStatus.RollbackRetrying)
    case BranchStatus.PhaseTwo_CommitFailed_Unretryable:
      if (!session.branches.every(canCommitAsync)) return giveUp(f, session, GlobalStatus.CommitFailed)
      return retryLater(f, session)
    default:
      retryStatus(f, session, pass, GlobalStatus.CommitRetrying)
  }
}

function rollbackAnswered(f: Context, session: Session, pass: Pass, branchStatus: number): void {
  const timeout = isTimeout(session.status)
  switch (branchStatus) {
    case BranchStatus.PhaseTwo_Rollbacked:
      return ended(f, session, timeout ? GlobalStatus.TimeoutRollbacked : GlobalStatus.Rollbacked, 'now')
    case BranchStatus.PhaseTwo_RollbackFailed_Unretryable:
      return giveUp(f, session, timeout ? GlobalStatus.TimeoutRollbackFailed : GlobalStatus.RollbackFailed)
    case BranchStatus.PhaseTwo_CommitFailed_Retryable:
      // The engine has decided to go forward.
      return retryStatus(f, session, pass, GlobalStatus.CommitRetrying)
    default:
      retryStatus(f, session, pass, timeout ? GlobalStatus.TimeoutRollbackRetrying : GlobalStatus.RollbackRetrying)
  }
}

/**
 * Handles a status that the engine reports. Returns the transaction's status after that. Statuses that an engine cannot
 * know change nothing.
 */
export function reportSaga(f: Context, session: Session, status: number): number {
  switch (status) {
    case GlobalStatus.Committed:
    case GlobalStatus.TimeoutRollbacked:
      ended(f, session, status, 'confirmed')
      return status
    case GlobalStatus.Rollbacked:
    case GlobalStatus.Finished:
      ended(f, session, GlobalStatus.Rollbacked, 'confirmed')
      return GlobalStatus.Rollbacked
    case GlobalStatus.UnKnown:
      return goOn(
        f,
        session,
        isTimeout(session.status) ? GlobalStatus.TimeoutRollbackRetrying : GlobalStatus.RollbackRetrying
      )
    case GlobalStatus.CommitRetrying:
    case GlobalStatus.RollbackRetrying:
    case GlobalStatus.TimeoutRollbackRetrying:
      return goOn(f, session, status)
    case GlobalStatus.CommitFailed:
    case GlobalStatus.RollbackFailed:
    case GlobalStatus.TimeoutRollbackFailed:
      giveUp(f, session, status)
      return status
    default:
      return session.status
  }
}

/**
 * Handles the end of a saga. Its steps end with it. Services behind the steps may have registered branches of other
 * modes, which the engine does not know: they get the phase two that matches the outcome. AT branches are not rolled
 * back, because the engine has compensated what they did.
 */
function ended(f: Context, session: Session, status: number, release: Release): void {
  const kind = status === GlobalStatus.Committed ? 'commit' : 'rollback'
  const isDone = ({ branchType }: Branch) =>
    branchType === BranchType.SAGA || (branchType === BranchType.AT && kind === 'rollback')
  failWaiting(f, session, status)
  if (session.branches.every(isDone)) return end(f, session, status, release)
  // Ignore later answers of the engine: this was its final result.
  f.calls.drop(session)
  // First the decision, then the steps, beginning with the last one. While the first step exists, the transaction is a
  // saga, and a new leader would ask the engine again.
  if (directionOf(session) !== kind) {
    changeStatus(f, session, kind === 'commit' ? GlobalStatus.Committing : GlobalStatus.Rollbacking)
  }
  if (kind === 'commit') freeRows(f, session, 0n)
  for (const branch of session.branches.filter(isDone).reverse()) dropBranch(f, session, branch)
  startPass(f, session, { kind, retrying: false, waiting: session.pass?.waiting ?? [] }, 'confirmed')
}

function goOn(f: Context, session: Session, status: number): number {
  changeStatus(f, session, status)
  retryLater(f, session)
  return status
}
