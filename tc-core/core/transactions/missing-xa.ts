// XA branches that their database does not know when they are to be committed (XAER_NOTA).
//
// That answer is ambiguous. An earlier call may have committed the branch, or it was never prepared and its client did
// not report that. MariaDB also gives it while another connection holds the branch. So the call is retried until
// `isOverdue`, and only then is the branch judged:
//
// - It is *lost* if no earlier call can have committed it. Its transaction then waits for an operator.
// - Otherwise it is *unconfirmed*. That is the usual result of a lost answer, so its transaction ends, but with a mark.
//
// Either way, the other branches go on. Only the leader that has decided the commit can know of every call.
import { UNCONFIRMED_NOTE } from '../../operator/unconfirmed.ts'
import { BranchStatus } from '../../wire/messages/codes.ts'
import { shownResource } from '../../wire/shown-resource.ts'
import type { Branch, Call, Session } from '../model/global-session.ts'
import { isXa, mustNotCommit } from '../model/modes.ts'
import type { Context } from '../step/context.ts'
import { decisionOf, isOverdue, UNRETRYABLE } from '../step/direction.ts'
import { logUnconfirmed } from '../step/logged-notes.ts'
import { keeps } from '../step/rules.ts'
import { recordRefusal } from './phase-two.ts'

const NOT_FOUND = BranchStatus.PhaseTwo_CommitFailed_XAER_NOTA_Retryable

/** What operators read beside the answer of a branch that is judged. */
export const VERDICTS = {
  lost: 'No call can have committed it, so its changes are missing.',
  unconfirmed: UNCONFIRMED_NOTE
} as const
export type Verdict = keyof typeof VERDICTS

/** A TM's commit is decided now, so no RM has been called yet. */
export function watchXaBranches({ branches }: Session): void {
  for (const branch of branches) if (isXa(branch)) branch.xa = 'uncommitted'
}

/**
 * Notes the end of a call.
 * @param isHarmless its last attempt has certainly not committed the branch. A call has further attempts only if the
 * earlier ones got no answer.
 */
export function callEnded({ branch, sent }: Call, isHarmless: boolean): void {
  if (branch?.xa === 'uncommitted' && (sent > 1 || !isHarmless)) branch.xa = undefined
}

/** Judges the branch if this answer is its last. */
export function verdictOf(f: Context, call: Call, branchStatus: number): Verdict | undefined {
  const { session, branch, request } = call
  callEnded(call, branchStatus === NOT_FOUND)
  if (branchStatus !== NOT_FOUND || !branch || !isXa(branch) || mustNotCommit(branch)) return undefined
  if (request.kind !== 'commit' || decisionOf(session) !== 'commit' || !isOverdue(f, session)) return undefined
  // A branch that has failed for good stays with the operator, also after a retry or a change of leader.
  const isLost = branch.xa !== undefined || branch.status === UNRETRYABLE.commit
  return isLost || !keeps(f, 'xa-certain-loss') ? 'lost' : 'unconfirmed'
}

/** Carries out a verdict. Returns the answer with which phase two goes on. */
export function applyVerdict(f: Context, session: Session, branch: Branch, verdict: Verdict): number {
  if (!keeps(f, 'xa-never-clean')) return BranchStatus.PhaseTwo_Committed
  const { xid } = session
  const which = `XA branch ${branch.branchId} on ${shownResource(branch.resourceId)}`
  const text = `Global transaction[${xid}]: the database does not know its ${which}. ${VERDICTS[verdict]}`
  f.note('warn', xid, text)
  if (verdict === 'unconfirmed') {
    logUnconfirmed(f, session, branch.branchId)
    return BranchStatus.PhaseTwo_Committed
  }
  branch.xa = 'lost'
  recordRefusal(f, session, branch, 'commit')
  f.calls.drop(branch)
  return NOT_FOUND
}
