// Work in a transaction that somebody else decides: another process, or an outer call in this one.

import { SeataError } from '../common/errors.ts'
import type { CallLog } from './call-log.ts'
import type { ForeignBranches } from './foreign-branches.ts'
import { type Decision, Scope, type Shared } from './scope.ts'
import type { ManagedTransaction, OpenBranch } from './transaction.ts'
import type { Writers } from './writers.ts'

const UNDECIDED: Decision = { outcome: 'unknown' }
/**
 * How long late work waits for the outcome while the response is still being sent. A streamed response may itself await
 * that work, while the caller awaits the end of the response.
 */
export const MAX_SENDING_MS = 12_000

export class Participant extends Scope {
  readonly isLauncher = false
  #learning: Promise<unknown> | 'over' | undefined
  readonly #cancels: (() => Promise<unknown>)[] = []
  #vetoing: Promise<void> | 'tried' | undefined

  /**
   * Lets a handler that goes on after its answer wait for the outcome. The caller commits what the handler has done
   * before its answer, so the rest of the handler must run too. Work that comes after the handler has ended starts no
   * wait, because it may be another request's, which has merely inherited this context.
   */
  override get isOutcomeAhead(): boolean {
    if (this.#learning) return this.#learning !== 'over'
    return this.isEnded && this.handler?.isRunning === true && !this.isRollbackOnly
  }

  override awaitOutcome(): Promise<unknown> {
    this.#learning ??= this.complete()
      .then(() => this.#learnOutcome())
      // The work then finds that the transaction has ended.
      .catch(() => {})
      .finally(() => (this.#learning = 'over'))
    return Promise.resolve(this.#learning)
  }

  async #learnOutcome(): Promise<void> {
    const { requests, open, clock, calledFor } = this.shared
    let mayWait = true
    const stopTimer = clock.timer(MAX_SENDING_MS, () => (mayWait = !this.handler!.isSending))
    open.set(this, this)
    try {
      const told = await requests.awaitOutcome(this.xid, () => mayWait)
      // Seata's server forgets a transaction at its end.
      const outcome = told === 'unknown' ? calledFor(this.xid) : told
      // The work expects to see the earlier writes, even if another branch holds up their phase two.
      if (outcome === 'committed') await this.settleBranches(outcome)
      this.outcome = outcome
    } finally {
      stopTimer()
      // Stays among the open transactions until the handler ends, so that a closing client lets the late work run.
      const leave = () => open.delete(this)
      if (this.handler!.isRunning) void this.handler!.whenEnded().then(leave)
      else setImmediate(leave)
    }
  }

  async commit(): Promise<void> {
    const { xid } = this
    throw new SeataError('SEATA_NOT_LAUNCHER', `only the launcher of the transaction ${xid} can commit it`, { xid })
  }

  protected async succeed(): Promise<Decision> {
    return UNDECIDED
  }

  override noteBranch(cancel?: () => Promise<unknown>): void {
    super.noteBranch()
    if (cancel) this.#cancels.push(cancel)
  }

  override veto(): Promise<void> | undefined {
    if (this.forbidsCommit) this.#vetoing ??= this.#sendVeto()
    return this.#vetoing === 'tried' ? undefined : this.#vetoing
  }

  async #sendVeto(): Promise<void> {
    this.isVetoed = await this.shared.requests.veto(this.xid, this.reasonFor(undefined))
    if (!this.isVetoed) await Promise.all(this.#cancels.map((cancel) => cancel()))
    this.#vetoing = 'tried'
  }

  /**
   * No rollback is sent. After one, Java's server would answer the launcher's commit in a way that a Java launcher
   * takes for a success.
   */
  protected async fail(cause: unknown): Promise<Decision> {
    const { xid } = this
    await this.veto()
    const text = `the transaction ${xid} must be rolled back${cause instanceof Error ? `: ${cause.message}` : ''}`
    return { ...UNDECIDED, error: new SeataError('SEATA_ROLLBACK_ONLY', text, { xid, cause }) }
  }
}

/**
 * Work that joins a transaction of this process. It commits as a whole or not at all. So the outer work waits for it
 * even without `await`. Its failure makes the outer work rollback-only even if the error is caught, because only some
 * of its branches may exist.
 */
export class NestedParticipant extends Participant {
  override readonly isNested = true
  readonly #outer: Scope
  readonly #releaseOuter: () => void
  readonly #stopFollowing: () => void
  #hasSucceeded = false

  constructor(outer: Scope, shared: Shared) {
    super(outer.xid, shared, outer.span)
    this.#outer = outer
    this.#releaseOuter = outer.hold()
    this.#stopFollowing = outer.onAbort((reason) => void this.abandon(reason))
  }

  override get isEnded(): boolean {
    return super.isEnded || this.#outer.isEnded
  }

  override get timeLeft(): number {
    return this.#outer.timeLeft
  }

  override get awaitedLocals(): Set<object> {
    return this.#outer.awaitedLocals
  }

  override get callLog(): CallLog {
    return this.#outer.callLog
  }

  override get foreignBranches(): ForeignBranches {
    return this.#outer.foreignBranches
  }

  override get writers(): Writers {
    return this.#outer.writers
  }

  override get outermost(): Scope {
    return this.#outer.outermost
  }

  override get isRollbackOnly(): boolean {
    return this.#outer.isRollbackOnly
  }

  override get effective(): Scope | undefined {
    return this.#hasSucceeded ? this.#outer.effective : this
  }

  override setRollbackOnly(cause?: unknown): void {
    this.#outer.setRollbackOnly(cause)
    super.markFailed(cause)
  }

  override markFailed(cause: unknown): void {
    super.markFailed(cause)
    this.#outer.markFailed(cause)
  }

  override noteLateWork(): void {
    this.#outer.noteLateWork()
  }

  override noteBranch(cancel?: () => Promise<unknown>): void {
    this.#outer.noteBranch(cancel)
  }

  override openBranch<T extends OpenBranch>(key: object, create: (owner: ManagedTransaction) => T): T {
    return this.#outer.openBranch(key, create)
  }

  override endUpTo(outermost: Scope): void {
    if (this.xid !== outermost.xid) return
    // The caller of this scope gets the same result when its work ends.
    this.complete().catch(() => {})
    this.#outer.endUpTo(outermost)
  }

  override abandon(cause: unknown): Promise<Decision> {
    this.#outer.markFailed(cause)
    return super.abandon(cause)
  }

  protected override succeed(): Promise<Decision> {
    this.#hasSucceeded = true
    return super.succeed()
  }

  protected override beforeDecision(): void {
    // The outer work ends first only by a rollback, whose listeners may not have run yet.
    if (this.#outer.isEnded) super.markFailed(undefined)
    this.#stopFollowing()
    this.#releaseOuter()
  }
}

/** Work of `respectLocks`. It has no XID, and only wrapped pools see it: each of its local transactions is final. */
export class LockCheck extends Participant {
  constructor(shared: Shared) {
    super('', shared, undefined)
  }

  override markFailed(): void {}

  override noteBranch(): void {}

  override noteLateWork(): void {}
}
