// The answers that a client would take for a successful commit although there was none, and what it gets instead.
// Java from 1.7 on needs no row: it raises an error for every status that `answerToCommit` and `failedResult` choose.
// test/java/misread-answers.java.ts checks the table against the real clients.
import { GlobalStatus, isCommitDecided, ResultCode } from '../../tc-core/wire/messages/codes.ts'
import { GlobalCommitResult, GlobalRollbackResult, GlobalStatusResult } from '../../tc-core/wire/messages/index.ts'
import { V1_6_0, V1_7_0 } from '../../tc-core/wire/messages/version.ts'

interface Misreading {
  readonly clients: string
  applies(version: number, isGo: boolean): boolean
  misreads(answer: Buffer): boolean
  /** Null: no answer. In both cases the client asks again, and gives its caller an error in the end. */
  instead(answer: Buffer): Buffer | null
}

const MISREADINGS: readonly Misreading[] = [
  { clients: 'seata-go', applies: (_, isGo) => isGo, misreads: isFailedCommit, instead: () => null },
  { clients: 'Java up to 1.5', applies: (version) => version < V1_6_0, misreads: isFailedCommit, instead: asStatus },
  {
    clients: 'Java 1.6',
    applies: isJava16,
    misreads: (answer) =>
      (isFailedCommit(answer) && !NOTICED_BY_1_6.includes(statusIn(answer))) || isLateRollback(answer),
    instead: asStatus
  }
]

const NOTICED_BY_1_6: readonly number[] = [GlobalStatus.TimeoutRollbacking, GlobalStatus.TimeoutRollbacked]
const TIMED_OUT = [...NOTICED_BY_1_6, GlobalStatus.TimeoutRollbackRetrying, GlobalStatus.TimeoutRollbackFailed]

/** Undefined if the client understands the answer. */
export function misreadingOf(answer: Buffer, version: number, isGo: boolean): Misreading | undefined {
  for (const row of MISREADINGS) if (row.applies(version, isGo)) return row.misreads(answer) ? row : undefined
  return undefined
}

export function isJava16(version: number): boolean {
  return version >= V1_6_0 && version < V1_7_0
}

function statusIn(answer: Buffer): number {
  return answer.at(-1)!
}

function isFailedCommit(answer: Buffer): boolean {
  if (answer.readUInt16BE(0) !== GlobalCommitResult.code) return false
  const status = statusIn(answer)
  // A failed result proves a decision only if phase two was tried. Other statuses in it may be defaults.
  return answer[2] === ResultCode.Success ? !isCommitDecided(status) : status !== GlobalStatus.CommitRetrying
}

/** Past the timeout, Java 1.6 sends a rollback in place of the commit, and returns normally if that is answered. */
function isLateRollback(answer: Buffer): boolean {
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
