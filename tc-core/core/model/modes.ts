// How the branch types (AT, TCC, XA, SAGA) differ for the coordinator. saga.ts has phase two of sagas.
import { BranchStatus, BranchType } from '../../wire/messages/codes.ts'
import type { Branch } from './global-session.ts'

/**
 * Only AT's rows are locked by the coordinator. With TCC and XA the resource does that, even if the client sends a lock
 * key.
 */
export function locksRows(branchType: number): boolean {
  return branchType === BranchType.AT
}

/** A saga's steps may register after the outcome has been decided. */
export function joinsAnyTime(branchType: number): boolean {
  return branchType === BranchType.SAGA
}

/** Whether the branch needs no commit: phase one failed, an XA branch only read, or the RM has committed it already. */
export function needsNoCommit(branch: Branch): boolean {
  if (branch.status === BranchStatus.PhaseOne_Failed || branch.status === BranchStatus.PhaseTwo_Committed) return true
  return branch.branchType === BranchType.XA && branch.status === BranchStatus.PhaseOne_RDONLY
}

/** An XA branch's changes stay locked and invisible until its phase two. */
export function isXa({ branchType }: Branch): boolean {
  return branchType === BranchType.XA
}

/** Whether the branch is missing in its database, and left to an operator: see transactions/missing-xa.ts. */
export function isLost({ xa }: Branch): boolean {
  return xa === 'lost'
}

export function isFailedXa({ branchType, status }: Pick<Branch, 'branchType' | 'status'>): boolean {
  return branchType === BranchType.XA && status === BranchStatus.PhaseOne_Failed
}

/** Whether the branch needs no rollback: the RM has rolled it back by itself. */
export function needsNoRollback({ status }: Branch): boolean {
  return status === BranchStatus.PhaseOne_Failed || status === BranchStatus.PhaseOne_PrepareFailed
}

/**
 * Whether the branch may not be committed. The RM has said that it can only be rolled back, which the TM may not know,
 * or has reported a status that this version does not know.
 */
export function mustNotCommit({ status }: Branch): boolean {
  return status === BranchStatus.Unknown || status >= BranchStatus.PhaseOne_PrepareFailed
}

/**
 * Whether any application with the resource can run phase two. It can for AT, which only needs the undo log. TCC and XA
 * need the code of their application, which remote-actions.ts finds for TCC.
 */
export function servedByAnyApplication(branchType: number): boolean {
  return branchType === BranchType.AT || branchType === BranchType.SAGA
}

/** The call that an RM answers with this branch status; undefined if none. */
export function phaseTwoOf(branchStatus: number): 'commit' | 'rollback' | undefined {
  switch (branchStatus) {
    case BranchStatus.PhaseTwo_Committed:
    case BranchStatus.PhaseTwo_CommitFailed_Retryable:
    case BranchStatus.PhaseTwo_CommitFailed_Unretryable:
    case BranchStatus.PhaseTwo_CommitFailed_XAER_NOTA_Retryable:
      return 'commit'
    case BranchStatus.PhaseTwo_Rollbacked:
    case BranchStatus.PhaseTwo_RollbackFailed_Retryable:
    case BranchStatus.PhaseTwo_RollbackFailed_Unretryable:
    case BranchStatus.PhaseTwo_RollbackFailed_XAER_NOTA_Retryable:
      return 'rollback'
  }
}
