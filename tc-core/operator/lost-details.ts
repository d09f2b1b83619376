// What is shown of a transaction whose leader has changed. Times and calls are only in a leader's memory, so the next
// one knows just what the log says: the outcome, the branches, and the notes of unusual events.
import { isDecisionObserved, isEndObserved, isOfEngine, takenOverAt } from './duration.ts'
import { GIVE_UP_NOTE } from './given-up.ts'
import type { BranchDetail, TransactionDetail } from './operator.ts'
import { isUnconfirmedNote } from './unconfirmed.ts'

/** How the notes of the actions begin that end a branch without its service. */
const ENDING_NOTES = [GIVE_UP_NOTE, 'mark ', 'skip ']
/** Phase two leaves out branches with these statuses. */
const UNCALLED = ['PhaseOne_Failed', 'PhaseOne_PrepareFailed', 'PhaseOne_RDONLY']

/** Takes out what only seems to be known, and adds what follows from the log. Applying it twice changes nothing. */
export function withLosses(detail: TransactionDetail): TransactionDetail {
  const { events, ended } = detail
  const since = takenOverAt(detail)
  if (since === 0 && isEndObserved(detail)) return detail
  // Versions up to 1.0 stored no flag. They dated the change of leader back to the end that they had made up.
  if (ended !== null && (!isEndObserved(detail) || since === ended)) {
    // The end is not known, so its event goes. The change of leader stays if any event has a measured time, because it
    // explains why those calls come so late.
    const unknown = events.some(({ took }) => took !== undefined) ? ['end'] : ['leader', 'end']
    const known = events.filter(({ kind, at }) => !unknown.includes(kind) && !(kind === 'decision' && at === ended))
    const branchList = detail.branchList.map((branch) => recalled(detail, branch))
    return { ...detail, detailsLost: true, ended: Math.max(ended, known.at(-1)?.at ?? 0), events: known, branchList }
  }
  if (detail.cause === null || isDecisionObserved(detail)) return detail
  return { ...detail, branchList: detail.branchList.map((branch) => recalled(detail, branch)) }
}

/** A branch that an earlier leader may have called. */
function recalled(detail: TransactionDetail, branch: BranchDetail): BranchDetail {
  if (UNCALLED.includes(branch.status)) return branch
  if (/^PhaseTwo_(Committed|Rollbacked)$/.test(branch.status) || !wasFinished(detail, branch))
    return { ...branch, callsLost: true }
  const status = detail.status.includes('Rollback') ? 'PhaseTwo_Rollbacked' : 'PhaseTwo_Committed'
  return { ...branch, status, done: true, calls: branch.calls + 1, lastAnswer: null, callsLost: true }
}

/**
 * Whether the branch's service has confirmed phase two. The log does not say so directly. But it notes every other way
 * in which a branch is removed, except by the engine of a saga. So a removal without such a note was confirmed.
 */
function wasFinished({ ended, status, events, branchList }: TransactionDetail, { id, done }: BranchDetail): boolean {
  if (status === 'Finished' || isOfEngine({ branchList })) return false
  if (events.some((event) => event.branch === id && isUnconfirmedNote(event))) return false
  const endings = events.filter(
    ({ kind, text }) => kind === 'action' && ENDING_NOTES.some((one) => text?.startsWith(one))
  )
  if (endings.some(({ branch }) => branch === id)) return false
  return done || (ended !== null && endings.every(({ branch }) => branch !== undefined))
}
