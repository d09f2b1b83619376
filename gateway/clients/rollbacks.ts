// Tells whether the application behind a Java client knows of a rollback. If it does not, the client must throw.
// - A method may roll back by itself and return a value. The client then still commits, which must not throw.
// - Past its timeout, Java 1.6 sends a rollback in place of the commit, and reports a success. Its clock starts before
//   ours. So each of its rollbacks gets the status of a timeout, unless it is known to be in time.
import { Reader } from '../../tc-core/base/bytes.ts'
import { RecentMap } from '../../tc-core/base/collections.ts'
import { BEGIN_TRANSIT_MS } from '../../tc-core/wire/messages/codes.ts'
import { GlobalBegin, GlobalCommit, GlobalRollback, readBody } from '../../tc-core/wire/messages/index.ts'
import { asTimeout, FINISHED, followsOwnRollback, isRefusedCommit, markOwnRollback } from './misread-answers.ts'
import type { Pending } from './pending.ts'

export const KEPT_XIDS = 20_000
/** Smaller than KEPT_XIDS, because a commit follows the client's own rollback as soon as the method returns. */
const KEPT_ROLLBACKS = 5_000
/** A longer XID in a commit or rollback is not remembered. This is the size of the column in Seata's tables. */
const LONGEST_KEPT_XID = 128

export class Rollbacks {
  /** By XID: until when a rollback cannot stand for a commit (steady ms). */
  readonly #deadlines = new RecentMap<string, number>(KEPT_XIDS)
  /** The XIDs that Java 1.6 has asked to commit. A rollback that follows a commit was not sent in its place. */
  readonly #askedToCommit = new RecentMap<string, true>(KEPT_XIDS)
  /** By XID: the id of the client that has last rolled back on purpose. */
  readonly #rolledBackBy = new RecentMap<string, string>(KEPT_ROLLBACKS)
  readonly #hasJavaServers: () => boolean

  constructor(hasJavaServers: () => boolean) {
    this.#hasJavaServers = hasJavaServers
  }

  /** Sees each answer, and returns the one for the client. */
  corrected(pending: Pending, answer: Buffer): Buffer {
    if (pending.type === GlobalCommit.code) return this.#commit(pending, answer)
    if (pending.type === GlobalRollback.code) return this.#rollback(pending, answer)
    if (pending.type === GlobalBegin.code && pending.session.workarounds.rollsBackLate) this.#begun(pending, answer)
    return answer
  }

  #begun(pending: Pending, answer: Buffer): void {
    const { xid } = fieldsIn(new Reader(answer), pending)
    if (xid) this.#deadlines.set(xid, pending.arrivedAt + (requestOf(pending).timeout ?? 0) - BEGIN_TRANSIT_MS)
  }

  #commit(pending: Pending, answer: Buffer): Buffer {
    const { rollsBackLate } = pending.session.workarounds
    if (!rollsBackLate && !isRefusedCommit(answer)) return answer
    const { xid = '' } = requestOf(pending)
    if (rollsBackLate && xid.length <= LONGEST_KEPT_XID) {
      this.#deadlines.delete(xid)
      this.#askedToCommit.set(xid, true)
    }
    const by = this.#rolledBackBy.get(xid)
    if (by !== undefined) return markOwnRollback(answer, by === pending.client.clientId)
    // The rollback may have passed through another gateway. Our leaders mark that, and Java servers do not. For
    // Finished without the mark, even Java 1.6 repeats its commit, and so can reach that gateway.
    const isUnclear = this.#hasJavaServers() && isRefusedCommit(answer) && !followsOwnRollback(answer)
    return isUnclear && rollsBackLate ? FINISHED : answer
  }

  #rollback(pending: Pending, answer: Buffer): Buffer {
    const { xid = '' } = requestOf(pending)
    if (this.#mayStandForCommit(pending, xid)) return asTimeout(answer)
    if (xid.length <= LONGEST_KEPT_XID) this.#rolledBackBy.set(xid, pending.client.clientId)
    return answer
  }

  #mayStandForCommit({ session, client, arrivedAt }: Pending, xid: string): boolean {
    if (!session.workarounds.rollsBackLate || this.#askedToCommit.get(xid)) return false
    return this.#rolledBackBy.get(xid) !== client.clientId && arrivedAt >= (this.#deadlines.get(xid) ?? -Infinity)
  }
}

type Fields = { type?: number; xid?: string; timeout?: number; transactionName?: string }

export function requestOf(pending: Pending): Fields {
  return fieldsIn(new Reader(pending.bytes, pending.start, pending.end), pending)
}

export function fieldsIn(body: Reader, { dialect }: Pending): Fields {
  try {
    return readBody(body, dialect)
  } catch {
    // The answer already says that the body is unreadable.
    return {}
  }
}
