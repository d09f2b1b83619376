// The branches of a transaction, also those that phase two has finished and removed.
import { GlobalStatus } from '../../wire/messages/codes.ts'
import type { Branch, Direction, Session } from '../model/global-session.ts'
import type { Note } from '../model/notes.ts'
import { DONE, decisionOf } from './direction.ts'

/** What was decided, also of a transaction that has ended. Undefined for an open one. */
export function outcomeOf(status: number): Direction | undefined {
  if (status === GlobalStatus.Begin) return undefined
  return decisionOf({ status }) ?? (status === GlobalStatus.Committed ? 'commit' : 'rollback')
}

/** In the order of registration. */
export function allBranches({ branches, notes }: Session): readonly Branch[] {
  const done = notes?.done
  if (!done) return branches
  return [...done, ...branches].sort((a, b) => (a.branchId < b.branchId ? -1 : 1))
}

export function branchCount({ branches, notes }: Session): number {
  return branches.length + (notes?.done?.length ?? 0)
}

/** Phase two is complete for this branch, or does not need it. */
export function isDone(session: Session, branch: Branch): boolean {
  return branch.until !== 0 || session.branch(branch.branchId) !== branch
}

/**
 * The status of a branch as it is shown. A success in phase two is not stored as a status, because the branch is
 * removed then.
 */
export function statusOf(branch: Branch, decision: Direction | undefined): number {
  return branch.until !== 0 && decision ? DONE[decision] : branch.status
}

/** The last unsuccessful call to the RM of a branch; of a saga as a whole if the id is 0n. */
export function lastFailure({ notes }: Session, branchId: bigint): Note | undefined {
  return notes?.list.findLast((note) => isFailure(note) && note.branchId === branchId)
}

/** The last unsuccessful call for a branch or saga that is not done yet. */
export function failureOf(session: Session): Note | undefined {
  const isOpen = ({ branchId }: Note) => branchId === 0n || session.branch(branchId) !== undefined
  return session.notes?.list.findLast((note) => isFailure(note) && isOpen(note))
}

export function isFailure({ kind }: Note): boolean {
  return kind === 'answer' || kind === 'no-answer'
}
