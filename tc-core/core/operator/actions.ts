// What each action does to a transaction of this fragment, or why it is refused. Plans are made from the same decision
// that is carried out.

import type { Action, ActionName } from '../../operator/operator.ts'
import { BranchType, GlobalStatus } from '../../wire/messages/codes.ts'
import { StatusChanged } from '../model/effects.ts'
import { type Branch, canCommitAsync, type Direction, type Session } from '../model/global-session.ts'
import { isLost, isXa, needsNoCommit, needsNoRollback } from '../model/modes.ts'
import type { Context } from '../step/context.ts'
import { decisionOf, directionOf, endStatus, isPaused, PAUSED, rollbackRetryStatus } from '../step/direction.ts'
import { logLastAnswer } from '../step/logged-notes.ts'
import { keeps } from '../step/rules.ts'
import { end, replyToWaiting } from '../transactions/pass.ts'
import { finishBranch, hasXaRound, startPass } from '../transactions/phase-two.ts'
import { engineOf, isSaga } from '../transactions/saga.ts'
import { rollBackUnasked } from '../transactions/tm.ts'
import { declare, pauseUndecided } from './hold.ts'
import type { Change } from './plan.ts'
import type { Refusal } from './possible.ts'

type Decide = (f: Context, session: Session, action: Action) => Change | Refusal

/**
 * For each action, the function that returns its change or its refusal. The caller has checked that the transaction's
 * status allows the action.
 */
export const DECIDE: Readonly<Record<Exclude<ActionName, 'release'>, Decide>> = {
  rollback: rollBack,
  pause: (f, session) => (decisionOf(session) ? pause : pauseUndecided)(f, session),
  resume: (f, session) => goOn(f, session, null),
  retry,
  mark,
  'give-up': endAll,
  declare,
  skip: (f, session, action) => (decisionOf(session) ? mark : declare)(f, session, action)
}

function rollBack(f: Context, session: Session): Change {
  const { transactionName } = session
  // Branches that are still being registered do not outlive the decision.
  const isKept = ({ round }: Branch) => !round || round.again
  const left = { transactionName, branches: session.branches.filter(isKept) }
  return {
    after:
      !isSaga(left) && left.branches.every(needsNoRollback)
        ? GlobalStatus.TimeoutRollbacked
        : GlobalStatus.TimeoutRollbacking,
    removed: [...session.branches.filter((branch) => !isKept(branch)), ...passedOver(left, 'rollback')],
    goesOn: true,
    carryOut: ({ by, reason }) => rollBackUnasked(f, session, { kind: 'operator', by, reason })
  }
}

/** The branches that the next pass removes before it calls an RM. */
function passedOver(session: Pick<Session, 'branches' | 'transactionName'>, kind: Direction): readonly Branch[] {
  const { branches } = session
  if (kind === 'commit' || isSaga(session)) return []
  return branches.slice(branches.findLastIndex((branch) => !needsNoRollback(branch)) + 1)
}

/** Pauses phase two. RMs that were called may still answer, and what they have done counts. */
function pause(f: Context, session: Session): Change {
  const after = PAUSED[directionOf(session)!]
  return {
    after,
    removed: [],
    goesOn: false,
    carryOut() {
      const { pass, xid } = session
      session.pass = null
      f.timers.remove(session)
      f.calls.stopRetries(session)
      logLastAnswer(f, session)
      f.emit({ type: StatusChanged.code, xid, status: after })
      if (pass) replyToWaiting(f, pass, after, 'confirmed')
    }
  }
}

/**
 * Continues phase two at once.
 * @param done a branch that an operator has marked as done
 */
function goOn(f: Context, session: Session, done: Branch | null): Change {
  const kind = decisionOf(session)!
  const { transactionName } = session
  const branches = session.branches.filter((branch) => branch !== done)
  // This is judged by all branches, not by the remaining ones: without any, a transaction may count as a saga by its
  // name.
  const ofSaga = isSaga(session)
  if (!ofSaga && branches.every(kind === 'commit' ? needsNoCommit : needsNoRollback)) return ending(f, session)
  const status = nextStatus(session, branches, ofSaga)
  return {
    after: status,
    removed: [...(done ? [done] : []), ...passedOver({ branches, transactionName }, kind)],
    goesOn: true,
    carryOut() {
      if (done) finishBranch(f, session, done, kind)
      if (session.status !== status) f.emit({ type: StatusChanged.code, xid: session.xid, status })
      session.isTried = false
      for (const branch of branches) if (isLost(branch)) branch.xa = undefined
      startPass(f, session, { kind, retrying: true, waiting: [] }, 'confirmed')
      // The operator has probably repaired a resource, for which other transactions wait too.
      const resourceIds = ofSaga ? [engineOf(session)] : branches.map(({ resourceId }) => resourceId)
      if (keeps(f, 'operator-wakes')) f.calls.backoffs.wake(resourceIds)
    }
  }
}

/** The status in which phase two goes on. */
function nextStatus(session: Session, branches: readonly Branch[], ofSaga: boolean): number {
  if (directionOf(session)) return session.status
  if (decisionOf(session) === 'rollback') return rollbackRetryStatus(session)
  return branches.every(canCommitAsync) && !ofSaga ? GlobalStatus.AsyncCommitting : GlobalStatus.CommitRetrying
}

function retry(f: Context, session: Session): Change | Refusal {
  if (session.pass) return ['busy', 'The RMs are being called now.']
  const until = restsUntil(f, session)
  if (until === 0) return goOn(f, session, null)
  const text = `An RM may still be at work on an earlier call. It can be called again in ${seconds(f, until)}, or when its process was restarted.`
  return ['busy', text]
}

/**
 * Until when a pass would make no call, because the RMs that come next may still be at work (Unix ms); 0 if it would
 * make one now, or need none.
 */
function restsUntil(f: Context, session: Session): number {
  const kind = decisionOf(session)!
  if (isSaga(session)) return f.calls.restsUntil(session, kind, f.now)
  const isLeft = (branch: Branch) => !(kind === 'commit' ? needsNoCommit(branch) : needsNoRollback(branch))
  const left = session.branches.filter(isLeft)
  const xa = hasXaRound(f, session) ? left.filter(isXa) : []
  const next = kind === 'rollback' ? [...xa, ...left.slice(-1)] : xa.length > 0 ? xa : left
  return next.length === 0 ? 0 : Math.min(...next.map((branch) => f.calls.restsUntil(branch, kind, f.now)))
}

function mark(f: Context, session: Session, { branch: id, outcome }: Action): Change | Refusal {
  const kind = decisionOf(session)!
  if (outcome && (outcome === 'committed') !== (kind === 'commit')) {
    const decided = kind === 'commit' ? 'committed' : 'rolled back'
    return ['decided-otherwise', `It was decided that the transaction is ${decided}, and no decision is ever reversed.`]
  }
  if (id === undefined) return endAll(f, session)
  const branch = session.branch(BigInt(id))
  if (!branch) return ['unknown-branch', `The transaction has no branch ${id}. It may be done already.`]
  const isStep = branch.branchType === BranchType.SAGA
  if (isStep && isSaga(session)) {
    return ['saga-step', 'The engine of the saga knows its steps only together. Mark the whole transaction.']
  }
  const until = busyUntil(f, session, [branch])
  if (until > 0) return busy(f, session, until)
  // Without this branch, a saga's step would become the first one, and the transaction would count as a saga.
  if (kind === 'rollback' && branch === session.branches[0] && session.branches[1]?.branchType === BranchType.SAGA) {
    return ['saga-step', 'The branches after it come first. Mark them, or the whole transaction.']
  }
  const change = goOn(f, session, branch)
  const ends = change.after === endStatus(session)
  if (ends || (!session.pass && !isPaused(session))) return change
  return {
    after: session.status,
    removed: [branch],
    goesOn: session.pass !== null,
    carryOut: () => finishBranch(f, session, branch, kind)
  }
}

/** Ends the transaction as it was decided, whatever its RMs have done. */
function endAll(f: Context, session: Session): Change | Refusal {
  const until = busyUntil(f, session, [session, ...session.branches])
  return until > 0 ? busy(f, session, until) : ending(f, session)
}

/**
 * Until when an RM may still answer a call for one of these branches or sagas in time (Unix ms); 0 if none was called
 * lately.
 */
function busyUntil(f: Context, session: Session, called: readonly (Branch | Session)[]): number {
  // No leader has called an RM since the hold began.
  if (f.state.hold.isOn) return 0
  const until = called.reduce((latest, one) => Math.max(latest, f.calls.busyUntil(one)), 0)
  // The previous leader may have made calls just before it was lost. That includes later branches, because the answers
  // for earlier ones may not have reached the log.
  const mayBeCalled = !session.isTried || session.branches.some(({ branchId }) => f.inherits(branchId))
  const inherited = mayBeCalled ? f.ledSince + f.settings.rpcTcRequestTimeout : 0
  return inherited > f.now ? Math.max(until, inherited) : until
}

function ending(f: Context, session: Session): Change {
  const after = endStatus(session)
  return { after, removed: session.branches, goesOn: false, carryOut: () => end(f, session, after) }
}

function busy(f: Context, session: Session, until: number): Refusal {
  const pause = directionOf(session) ? ' Pause the transaction, so that no RM is called again.' : ''
  return ['busy', `An RM is at work on a call.${pause} Try again in ${seconds(f, until)}, or when it has answered.`]
}

function seconds(f: Context, until: number): string {
  return `${Math.max(1, Math.ceil((until - f.now) / 1000))} s`
}
