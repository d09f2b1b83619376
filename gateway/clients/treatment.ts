// What the gateway does with each type of message that a client sends.
import {
  BranchCommitResult,
  BranchRegister,
  BranchReport,
  BranchRollbackResult,
  GlobalBegin,
  GlobalCommit,
  GlobalLockQuery,
  GlobalReport,
  GlobalRollback,
  GlobalStatus,
  MergedWarp,
  RegisterRM,
  RegisterTM,
  UnregisterRM
} from '../../tc-core/wire/messages/index.ts'

/** What the gateway does with a message of this type. */
export type Treatment =
  /** Goes to any fragment that takes new transactions. */
  | 'begin'
  /** Goes to the fragment of the XID, the first field of the body. */
  | 'by-xid'
  /** Is split into its parts, which go their own ways. */
  | 'split'
  /** Is kept here and reported to every node. */
  | 'registration'
  /** Answers a phase-two call. */
  | 'branch-result'

const TREATMENT: Readonly<Record<number, Treatment | undefined>> = {
  [GlobalBegin.code]: 'begin',
  [GlobalCommit.code]: 'by-xid',
  [GlobalRollback.code]: 'by-xid',
  [GlobalStatus.code]: 'by-xid',
  [GlobalReport.code]: 'by-xid',
  [BranchRegister.code]: 'by-xid',
  [BranchReport.code]: 'by-xid',
  [GlobalLockQuery.code]: 'by-xid',
  [MergedWarp.code]: 'split',
  [RegisterTM.code]: 'registration',
  [RegisterRM.code]: 'registration',
  [UnregisterRM.code]: 'registration',
  [BranchCommitResult.code]: 'branch-result',
  [BranchRollbackResult.code]: 'branch-result'
}

/** Returns undefined if clients may not send this message. */
export function treatmentOf(type: number): Treatment | undefined {
  return TREATMENT[type]
}

/** The answer may have to wait for RMs, which have their own timeouts. */
export function endsTransaction(type: number): boolean {
  return type === GlobalCommit.code || type === GlobalRollback.code
}

/** A commit, a rollback, or the outcome of a saga. Seata's clients never repeat one that has failed. */
export function isDecision(type: number): boolean {
  return endsTransaction(type) || type === GlobalReport.code
}
