// Remembers how transactions ended, as far as phase two passed through this gateway. A Java server answers Finished
// when the end of a transaction is requested again, or when a new leader has rolled it back. Then the client would not
// learn the outcome.
import { RecentMap } from '../../tc-core/base/collections.ts'
import { answerToCommit, answerToRefusedCommit, BranchStatus, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { GlobalCommit } from '../../tc-core/wire/messages/index.ts'

const REMEMBERED = 20_000
/** After one of these, other branches do not tell how the transaction ended. */
const FAILED_FOR_GOOD: ReadonlySet<number | undefined> = new Set([
  BranchStatus.PhaseTwo_CommitFailed_Unretryable,
  BranchStatus.PhaseTwo_RollbackFailed_Unretryable
])

export class Outcomes {
  /**
   * By XID: what the last RM answered. A call alone does not say how it ended: a saga may roll back when it is told to
   * commit.
   */
  readonly #answers = new RecentMap<string, number>(REMEMBERED)

  /** An RM answered a phase-two call, or could not be asked. */
  answered(xid: string, branchStatus: number): void {
    if (FAILED_FOR_GOOD.has(this.#answers.get(xid))) return
    this.#answers.set(xid, branchStatus)
  }

  /**
   * Completes the result of a commit or rollback: replaces Finished if the outcome is known, and no TM takes a rollback
   * for a successful commit.
   * @param type of the request
   * @param version of the client
   */
  complete(type: number, xid: string, body: Buffer, version: number): Buffer {
    const given = body.at(-1)!
    const known = given === GlobalStatus.Finished ? (STATUS[this.#answers.get(xid) ?? -1] ?? given) : given
    const isUnderstood = type !== GlobalCommit.code || known === answerToRefusedCommit(version)
    const told = isUnderstood ? known : answerToCommit(known)
    if (told === given) return body
    const completed = Buffer.from(body)
    completed[body.length - 1] = told
    return completed
  }
}

const STATUS: Readonly<Record<number, number | undefined>> = {
  [BranchStatus.PhaseTwo_Committed]: GlobalStatus.Committed,
  [BranchStatus.PhaseTwo_Rollbacked]: GlobalStatus.Rollbacked
}
