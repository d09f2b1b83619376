// Work in a transaction that somebody else decides: another process, or an outer call in this one.
import { SeataError } from '../common/errors.ts'
import { type Decision, Scope, type Shared } from './scope.ts'

const UNDECIDED: Decision = { outcome: 'unknown' }

export class Participant extends Scope {
  readonly isLauncher = false

  async commit(): Promise<void> {
    const { xid } = this
    throw new SeataError('SEATA_NOT_LAUNCHER', `only the launcher of the transaction ${xid} can commit it`, { xid })
  }

  protected async succeed(): Promise<Decision> {
    return UNDECIDED
  }

  /** No rollback is sent: on Java's server, a Java launcher would take the answer to its commit for a success then. */
  protected async fail(cause: unknown): Promise<Decision> {
    const { xid } = this
    const text = `the transaction ${xid} must be rolled back${cause instanceof Error ? `: ${cause.message}` : ''}`
    return { ...UNDECIDED, error: new SeataError('SEATA_ROLLBACK_ONLY', text, { xid, cause }) }
  }
}

/** Its failure dooms the outer work, even if the error is caught there: some of its branches may exist, and others not. */
export class NestedParticipant extends Participant {
  readonly #outer: Scope
  readonly #stopFollowing: () => void

  constructor(outer: Scope, shared: Shared) {
    super(outer.xid, shared, outer.span)
    this.#outer = outer
    this.#stopFollowing = outer.onAbort((reason) => void this.abandon(reason))
  }

  override get isEnded(): boolean {
    return super.isEnded || this.#outer.isEnded
  }

  override get isRollbackOnly(): boolean {
    return this.#outer.isRollbackOnly
  }

  override setRollbackOnly(cause?: unknown): void {
    super.setRollbackOnly(cause)
    this.#outer.setRollbackOnly(cause)
  }

  override track<T>(work: () => Promise<T>): Promise<T> {
    return super.track(() => this.#outer.track(work))
  }

  protected override beforeDecision(): void {
    this.#stopFollowing()
  }
}
