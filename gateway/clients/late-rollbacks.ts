// Past its timeout, Java 1.6 sends a rollback in place of the commit, and tells its caller of a success. Its clock
// starts before the begin, which may wait for a leader or in a queue, so the coordinator may not have seen a timeout yet.
// This follows the client's clock, and gives such a rollback the status of a timeout: see misread-answers.ts.
import { Reader } from '../../tc-core/base/bytes.ts'
import type { Clock } from '../../tc-core/base/runtime.ts'
import { GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { GlobalBegin, GlobalCommit, GlobalRollback, readBody } from '../../tc-core/wire/messages/index.ts'
import { timeOf, XID_SLACK_MS } from '../../tc-core/wire/xid.ts'
import type { ClientSession } from './client-session.ts'
import { isJava16 } from './misread-answers.ts'
import type { Pending } from './pending.ts'

/** How long a begin may have been on its way here (ms). */
const TRAVEL_MS = 1_000
const JAVA_DEFAULT_TIMEOUT_MS = 60_000
const MAX_DEADLINES = 20_000
const WATCHED: readonly number[] = [GlobalBegin.code, GlobalCommit.code, GlobalRollback.code]

export class LateRollbacks {
  readonly #clock: Clock
  readonly #hasOwnXids: boolean
  /** By XID, the oldest first (steady ms). They stay after a rollback, because the client may repeat it. */
  readonly #deadlines = new Map<string, number>()
  readonly #shortestTimeouts = new WeakMap<ClientSession, number>()

  /** @param hasOwnXids those of Java servers do not tell when their transaction began */
  constructor(clock: Clock, hasOwnXids: boolean) {
    this.#clock = clock
    this.#hasOwnXids = hasOwnXids
  }

  /** Such a request must keep its body until it is answered. */
  watches({ client, session, type }: Pending): boolean {
    return isJava16(client.version) && !session.isGo && WATCHED.includes(type)
  }

  /** Sees each answer, and returns the one for the client. */
  corrected(pending: Pending, answer: Buffer): Buffer {
    if (!this.watches(pending)) return answer
    const { type, bytes, start, end, dialect } = pending
    const { xid = '', timeout = 0 } = fieldsIn(new Reader(bytes, start, end), dialect)
    if (type === GlobalBegin.code) this.#begun(pending, fieldsIn(new Reader(answer), dialect).xid, timeout)
    else if (type === GlobalCommit.code) this.#deadlines.delete(xid)
    else if (this.#isLate(pending, xid))
      return Buffer.concat([answer.subarray(0, -1), Buffer.of(GlobalStatus.TimeoutRollbacking)])
    return answer
  }

  #begun({ session, arrivedAt }: Pending, xid: string | undefined, timeout: number): void {
    if (!xid) return
    this.#shortestTimeouts.set(session, Math.min(timeout, this.#shortestTimeouts.get(session) ?? timeout))
    this.#deadlines.set(xid, arrivedAt + withoutTravel(timeout))
    if (this.#deadlines.size > MAX_DEADLINES) this.#deadlines.delete(this.#deadlines.keys().next().value!)
  }

  #isLate({ session, arrivedAt }: Pending, xid: string): boolean {
    const deadline = this.#deadlines.get(xid)
    if (deadline !== undefined) return arrivedAt >= deadline
    // It began at another gateway. Guessing too short a timeout does little harm: the rollback is carried out anyway.
    const timeout = this.#shortestTimeouts.get(session) ?? JAVA_DEFAULT_TIMEOUT_MS
    const age = this.#clock.now() - (this.#clock.steady() - arrivedAt) - timeOf(xid)
    return this.#hasOwnXids && age >= withoutTravel(timeout) && age <= timeout + XID_SLACK_MS
  }
}

function withoutTravel(timeout: number): number {
  return timeout - Math.min(TRAVEL_MS, timeout / 2)
}

function fieldsIn(body: Reader, dialect: Pending['dialect']): { type?: number; xid?: string; timeout?: number } {
  try {
    return readBody(body, dialect)
  } catch {
    // The answer already says that the body is unreadable.
    return {}
  }
}
