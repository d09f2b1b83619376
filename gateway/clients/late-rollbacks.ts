// Past its timeout, Java 1.6 sends a rollback in place of the commit, and tells its caller of a success. Its clock
// starts before the begin, which may be delayed on its way, so the coordinator may not have seen a timeout yet.
// Each rollback of that client gets the status of a timeout, unless it is known to be in time: see misread-answers.ts.
import { Reader } from '../../tc-core/base/bytes.ts'
import { RecentMap } from '../../tc-core/base/collections.ts'
import { GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { GlobalBegin, GlobalCommit, GlobalRollback, readBody } from '../../tc-core/wire/messages/index.ts'
import { isJava16 } from './misread-answers.ts'
import type { Pending } from './pending.ts'

const KEPT_XIDS = 20_000
/** The size of the column in Seata's tables. */
const LONGEST_KEPT_XID = 128
const WATCHED: readonly number[] = [GlobalBegin.code, GlobalCommit.code, GlobalRollback.code]

export class LateRollbacks {
  /** By XID (steady ms). They stay after a rollback, because the client may repeat it. */
  readonly #deadlines = new RecentMap<string, number>(KEPT_XIDS)
  /** A rollback that follows a commit was not sent in its place. */
  readonly #askedToCommit = new RecentMap<string, true>(KEPT_XIDS)
  readonly #madeAt = new WeakMap<Pending, number>()

  /** Sees each request when it is read, and again whenever it is routed anew. */
  arrived(pending: Pending): void {
    if (!isWatched(pending) || this.#madeAt.has(pending)) return
    pending.keep()
    this.#madeAt.set(pending, pending.session.silence.earliest)
  }

  /** Sees each answer, and returns the one for the client. */
  corrected(pending: Pending, answer: Buffer): Buffer {
    if (!isWatched(pending)) return answer
    const { type, bytes, start, end, dialect } = pending
    const { xid = '', timeout = 0 } = fieldsIn(new Reader(bytes, start, end), dialect)
    if (type === GlobalBegin.code) this.#begun(pending, fieldsIn(new Reader(answer), dialect).xid, timeout)
    else if (type === GlobalCommit.code) {
      this.#deadlines.delete(xid)
      if (xid.length <= LONGEST_KEPT_XID) this.#askedToCommit.set(xid, true)
    } else if (!this.#askedToCommit.get(xid) && pending.arrivedAt >= (this.#deadlines.get(xid) ?? -Infinity))
      return Buffer.concat([answer.subarray(0, -1), Buffer.of(GlobalStatus.TimeoutRollbacking)])
    return answer
  }

  #begun(pending: Pending, xid: string | undefined, timeout: number): void {
    if (xid) this.#deadlines.set(xid, (this.#madeAt.get(pending) ?? -Infinity) + timeout)
  }
}

function isWatched({ client, session, type }: Pending): boolean {
  return isJava16(client.version) && !session.isGo && WATCHED.includes(type)
}

function fieldsIn(body: Reader, dialect: Pending['dialect']): { type?: number; xid?: string; timeout?: number } {
  try {
    return readBody(body, dialect)
  } catch {
    // The answer already says that the body is unreadable.
    return {}
  }
}
