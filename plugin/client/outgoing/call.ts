// What the failures and repetitions of one call mean for its transaction.
//
// The check for branches of other services may blame a refused attempt for another branch, and roll back. That happens
// if the retry registers its branch before the coordinator has answered the check, as during a failover. It also
// happens if the app has passed `transaction.xid` on without calling `headers()`.
import querystring from 'node:querystring'
import { inline } from '../../../tc-core/base/texts.ts'
import { MAX_REASON } from '../../../tc-core/wire/own-client.ts'
import { SeataError } from '../common/errors.ts'
import { withReason } from '../common/reasons.ts'
import { type LoggedCall, UPSTREAM } from '../transactions/call-log.ts'
import type { Finding } from '../transactions/foreign-branches.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'
import { HAS_WORKED_HEADER, REASON_HEADER, ROLLBACK_ONLY_HEADER, WORK_HEADER } from './headers.ts'

/**
 * A `forward` is a request of `reply.from`. A `read` is such a request too, but may fail or be repeated as long as it
 * leaves no branch.
 */
export type CallKind = 'call' | 'forward' | 'read'

const IS_ROLLBACK_ONLY = 'has made the transaction rollback-only'
const IS_REPEATED = 'got a request again, and may have done its work twice'
const NO_RETRIES = 'turn off the retries of this request, and repeat the whole transaction instead'
const NO_XID = "forward a read without the XID, inside seata.transaction({ propagation: 'notSupported' }, work)"
const MAY_FAIL = 'to commit whatever a failed call has left, make it inside seata.mayFail'
const DOUBTS = {
  found: 'It has registered a branch',
  unclear: 'The transaction has a branch that may be its work',
  untold: "The coordinator has not ruled that out, which Seata's server and nodes before 0.8 never do"
}

const nothing = async () => {}

export class Call {
  readonly kind: CallKind
  readonly #transaction: ManagedTransaction
  readonly #origin: string
  readonly #mayFail: boolean
  readonly #logged: LoggedCall
  #release: (() => void) | undefined
  #target: string | undefined

  /** Makes the commit wait for the call. Throws SEATA_TRANSACTION_ENDED. */
  constructor(transaction: ManagedTransaction, origin: string, kind: CallKind, mayFail: boolean) {
    this.#release = transaction.hold()
    this.#transaction = transaction
    this.#origin = origin
    this.#mayFail = mayFail
    // A `read` is retried, and a retry could forbid a commit that mayFail allows.
    this.kind = kind === 'read' && (mayFail || !transaction.foreignBranches.canBeForbidden) ? 'forward' : kind
    transaction.foreignBranches.calls++
    this.#logged = transaction.callLog.begin(origin, mayFail)
  }

  sentTo(url: string): void {
    if (this.#logged.origin === UPSTREAM) this.#logged.origin = URL.parse(url)?.origin ?? UPSTREAM
  }

  /** Reports the status of the answer, or why there is none. Only the first report counts. */
  readonly end = (result: number | Error): void => {
    const release = this.#release
    if (!release) return
    this.#release = undefined
    const isAnswer = typeof result === 'number'
    this.#transaction.callLog.end(this.#logged, isAnswer ? result : 0)
    const hasFailed = !isAnswer || result >= 500
    // A caller with mayFail accepts what a failed callee has left, but a nested transaction is all or nothing.
    if (!hasFailed || this.#transaction.isNested) this.#transaction.noteBranch()
    if (hasFailed && !this.#mayFail) {
      const reason = isAnswer ? `answered ${result}` : 'did not answer'
      if (this.kind === 'read') this.#forbidBranches(`${reason}, and may have done a part of its work`)
      else this.#transaction.setRollbackOnly(this.#error(reason, `: ${MAY_FAIL}`, isAnswer ? undefined : result))
    }
    release()
  }

  /**
   * Notes the call's method and URL. A retry by the app or by a library such as got looks like a new call, so only
   * these show that it is one. They count only after a 429. After another status, the same URL is as likely a new call,
   * such as a payment with another card.
   */
  setTarget(method: string, path: string): this {
    this.#target = `${method} ${this.#origin}${path}`
    if (this.#transaction.foreignBranches.unsafeToRepeat.has(this.#target)) this.#forbidCommit(IS_REPEATED, NO_RETRIES)
    return this
  }

  /**
   * Takes over what the callee says about its work.
   * @param header reads a header of the callee's answer
   */
  checkAnswer(status: number, header: (name: string) => unknown): void {
    const work = header(WORK_HEADER)
    if (work) {
      this.#logged.work = String(work)
      this.#logged.reason = inline(querystring.unescape(String(header(REASON_HEADER) ?? '')), MAX_REASON)
    }
    if (header(ROLLBACK_ONLY_HEADER)) this.#forbidCommit(IS_ROLLBACK_ONLY)
    if (!header(HAS_WORKED_HEADER)) return
    // If our own caller repeats its request, this call is made again too.
    this.#transaction.noteWork()
    if (status === 429 && this.#target) this.#transaction.foreignBranches.unsafeToRepeat.add(this.#target)
  }

  /** The callee has reported a refusal. Its status need not show that, because a hook may have changed it. */
  get isRefused(): boolean {
    return this.#logged.reason !== ''
  }

  /**
   * Makes the transaction roll back, even inside `mayFail`.
   * @param reason follows the callee's origin in the message
   */
  #forbidCommit(reason: string, remedy?: string): void {
    this.#transaction.noteBranch()
    this.#transaction.setRollbackOnly(this.#error(reason, remedy && `: ${remedy}`))
  }

  findBranches(): Promise<Finding> {
    return this.#transaction.foreignBranches.find()
  }

  /**
   * The request is repeated after a 4xx. The callee had ended that attempt, so the branches at that time tell whether
   * it has done any work.
   */
  repeatAfterRefusal(finding: Promise<Finding>): void {
    // The work before the 4xx of an ordinary call is meant to commit, so a doubt is no reason to refuse that.
    const judge = (one: Finding) => (this.kind === 'call' && one !== 'found' ? 'none' : one)
    this.#checkBeforeCommit(finding, () => finding.then(judge), IS_REPEATED, NO_RETRIES)
  }

  /** The request is repeated after a 5xx or a lost answer. */
  repeatAfterFailure(): void {
    if (this.kind === 'read') return this.#forbidBranches(IS_REPEATED)
    // A streamed answer can break off while the decision is under way, when only this flag still has an effect.
    this.#transaction.foreignBranches.areForbidden = true
    this.#forbidCommit(IS_REPEATED, NO_RETRIES)
  }

  /** The failed attempt may still run, as after a load balancer's 504. So any later branch could be its work. */
  #forbidBranches(reason: string): void {
    const { foreignBranches } = this.#transaction
    foreignBranches.areForbidden = true
    this.#checkBeforeCommit(foreignBranches, () => foreignBranches.find(), reason, `${NO_XID}, or let the request fail`)
  }

  /**
   * Adds a check that can veto the commit, as the prepare of a branch can.
   * @param key checks with the same key run only once
   */
  #checkBeforeCommit(key: object, find: () => Promise<Finding>, reason: string, remedy: string): void {
    if (this.#transaction.isEnded) return this.#forbidCommit(reason, remedy)
    this.#transaction.openBranch(key, (owner) => ({
      prepare: async () => {
        const finding = await owner.withinTimeout(find())
        if (finding === 'none') return
        owner.noteBranch()
        throw this.#error(reason, `. ${DOUBTS[finding]}: ${remedy}`)
      },
      abort: nothing,
      settle: nothing
    }))
  }

  #error(reason: string, advice = '', cause?: unknown): SeataError {
    const text = `${this.#origin} ${reason}`
    const error = new SeataError('SEATA_CALL_FAILED', text + advice, { xid: this.#transaction.xid, cause })
    const failure = `${error.code}: ${text}`
    this.#logged.failure ||= failure
    return withReason(error, failure)
  }
}
