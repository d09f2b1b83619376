// Tells which rollbacks of seata-go may stand for a late commit. They get the status of a timeout, and so no answer.
// Silence costs that client 100 s. So unlike for Java 1.6, a begin at another gateway does not make a rollback late:
// the leader knows the deadline too, and answers with a timeout from shortly before it (see MAY_BE_LATE).
import { Reader } from '../../tc-core/base/bytes.ts'
import { RecentMap } from '../../tc-core/base/collections.ts'
import { GlobalStatus, GO_MARGIN_MS, SAGA_NAME_PREFIX } from '../../tc-core/wire/messages/codes.ts'
import { GlobalBegin, GlobalCommit, GlobalRollback } from '../../tc-core/wire/messages/index.ts'
import { asTimeout, isLateRollback, statusIn, withStatus } from './misread-answers.ts'
import type { Pending } from './pending.ts'
import { fieldsIn, KEPT_XIDS, requestOf } from './rollbacks.ts'

/**
 * With these statuses, the request has failed or the transaction is forgotten, so no leader has judged whether the
 * rollback is late.
 */
const MAY_HIDE_TIMEOUT: readonly number[] = [GlobalStatus.UnKnown, GlobalStatus.Finished]

export class GoRollbacks {
  /** By XID: until when a rollback cannot stand for a commit (steady ms). */
  readonly #deadlines = new RecentMap<string, number>(KEPT_XIDS)

  /** Sees each answer, and returns the one for the client. */
  corrected(pending: Pending, answer: Buffer): Buffer {
    if (pending.type === GlobalRollback.code) return this.#rollback(pending, answer)
    if (pending.type === GlobalBegin.code) this.#begun(pending, answer)
    if (pending.type === GlobalCommit.code) this.#deadlines.delete(requestOf(pending).xid ?? '')
    return answer
  }

  #begun(pending: Pending, answer: Buffer): void {
    const { xid } = fieldsIn(new Reader(answer), pending)
    const { timeout = 0, transactionName = '' } = requestOf(pending)
    // A saga reports its outcome instead of committing.
    const isSaga = transactionName.startsWith(SAGA_NAME_PREFIX)
    if (xid) this.#deadlines.set(xid, isSaga ? Infinity : pending.arrivedAt + timeout - GO_MARGIN_MS)
  }

  #rollback(pending: Pending, answer: Buffer): Buffer {
    const { xid = '' } = requestOf(pending)
    const deadline = this.#deadlines.get(xid)
    const isLate = deadline === undefined ? MAY_HIDE_TIMEOUT.includes(statusIn(answer)) : pending.arrivedAt >= deadline
    if (isLate) return asTimeout(answer)
    if (deadline === undefined) return answer
    // The client repeats a rollback that takes long.
    this.#deadlines.set(xid, Infinity)
    // An operator's rollback has the status of a timeout too.
    return isLateRollback(answer) ? withStatus(answer, GlobalStatus.Rollbacking) : answer
  }
}
