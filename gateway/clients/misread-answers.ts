// The answers that a client would take for a successful commit although there was none, and what it gets instead.
// Java from 1.7 on needs nothing: it raises an error for every status that `answerToCommit` and `failedResult` choose.
// test/java/misread-answers.java.ts checks this against the real clients.
import { GlobalStatus, isCommitDecided, OWN_ROLLBACK, ResultCode } from '../../tc-core/wire/messages/codes.ts'
import { GlobalCommitResult, GlobalRollbackResult, GlobalStatusResult } from '../../tc-core/wire/messages/index.ts'

export interface Misreading {
  readonly clients: string
  /** What the log adds about a late rollback. */
  readonly advice?: string
  misreads(answer: Buffer): boolean
  /** Null: no answer. In both cases the client asks again, and gives its caller an error in the end. */
  instead(answer: Buffer): Buffer | null
}

export const BY_GO: Misreading = {
  clients: 'seata-go',
  advice: 'If no service uses seata-go 2 with GtxConfig.Timeout, set the option answerGoRollbacks',
  misreads: (answer) => isFailedCommit(answer) || isLateRollback(answer),
  instead: () => null
}
export const BY_GO_1: Misreading = { ...BY_GO, misreads: isFailedCommit }
export const BY_JAVA_1_5: Misreading = { clients: 'Java up to 1.5', misreads: isFailedCommit, instead: asStatus }
export const BY_JAVA_1_6: Misreading = {
  clients: 'Java 1.6',
  misreads: (answer) =>
    (isFailedCommit(answer) && !NOTICED_BY_1_6.includes(statusIn(answer))) || isLateRollback(answer),
  instead: asStatus
}

const NOTICED_BY_1_6: readonly number[] = [GlobalStatus.TimeoutRollbacking, GlobalStatus.TimeoutRollbacked]
const TIMED_OUT = [...NOTICED_BY_1_6, GlobalStatus.TimeoutRollbackRetrying, GlobalStatus.TimeoutRollbackFailed]

/** Where a successful result has its exception code. */
const EXCEPTION_AT = 3

/** What Seata's server answers to a commit after a rollback. */
export const FINISHED = Buffer.of(0, GlobalCommitResult.code, ResultCode.Success, 0, GlobalStatus.Finished)

/** Whether a commit has failed because of a rollback that the same client has asked for. */
export function followsOwnRollback(answer: Buffer): boolean {
  return isRefusedCommit(answer) && answer[EXCEPTION_AT] === OWN_ROLLBACK
}

/** From 1.7 on, Java throws for Finished, but not for the true status, which Seata's server answers in db mode. */
export function asPlainRollback(answer: Buffer): Buffer {
  const status = WITHOUT_TIMEOUT[statusIn(answer)] ?? statusIn(answer)
  return Buffer.of(...FINISHED.subarray(0, -1), status)
}

const WITHOUT_TIMEOUT: Readonly<Record<number, number>> = {
  [GlobalStatus.TimeoutRollbacking]: GlobalStatus.Rollbacking,
  [GlobalStatus.TimeoutRollbacked]: GlobalStatus.Rollbacked
}

export function markOwnRollback(answer: Buffer, isOwn: boolean): Buffer {
  if (!isRefusedCommit(answer)) return answer
  const copy = Buffer.from(answer)
  copy[EXCEPTION_AT] = isOwn ? OWN_ROLLBACK : 0
  return copy
}

export function isRefusedCommit(answer: Buffer): boolean {
  return answer[2] === ResultCode.Success && isFailedCommit(answer)
}

export const asTimeout = (answer: Buffer): Buffer => withStatus(answer, GlobalStatus.TimeoutRollbacking)

export function withStatus(answer: Buffer, status: number): Buffer {
  return Buffer.concat([answer.subarray(0, -1), Buffer.of(status)])
}

export function statusIn(answer: Buffer): number {
  return answer.at(-1)!
}

function isFailedCommit(answer: Buffer): boolean {
  if (answer.readUInt16BE(0) !== GlobalCommitResult.code) return false
  const status = statusIn(answer)
  // A failed result proves a decision only if phase two was tried. Other statuses in it may be defaults.
  return answer[2] === ResultCode.Success ? !isCommitDecided(status) : status !== GlobalStatus.CommitRetrying
}

/** Past the timeout, Java 1.6 and seata-go 2 send a rollback in place of the commit, and succeed if it is answered. */
export function isLateRollback(answer: Buffer): boolean {
  return answer.readUInt16BE(0) === GlobalRollbackResult.code && TIMED_OUT.includes(statusIn(answer))
}

/**
 * The same fields as the result of a status request, for which Java throws a ClassCastException at once. Without an
 * answer, it would block its caller for five times 30 s, and lose the other answers of a merged request.
 */
function asStatus(answer: Buffer): Buffer {
  const copy = Buffer.from(answer)
  copy.writeUInt16BE(GlobalStatusResult.code)
  return copy
}
