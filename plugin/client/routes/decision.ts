// What the failures and the answer of a route mean for its transaction. exchange.ts holds the response back meanwhile.
import { hasCode } from '../common/errors.ts'
import { orStatus } from '../common/reasons.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'
import { type OwnAnswer, refusalWith } from './own-answer.ts'
import type { Race } from './race.ts'
import type { HttpError } from './response.ts'
import { type Facts, isRefusal, toHttp } from './statuses.ts'

export class RouteDecision implements Facts {
  readonly transaction: ManagedTransaction
  readonly own: OwnAnswer
  readonly isCallerOurs: boolean
  failure: { readonly cause: unknown } | undefined
  error: HttpError | undefined
  commitError: HttpError | undefined
  preset: Facts['preset'] = 'none'
  readonly #race: Race

  constructor(transaction: ManagedTransaction, own: OwnAnswer, race: Race, isCallerOurs: boolean) {
    this.transaction = transaction
    this.own = own
    this.isCallerOurs = isCallerOurs
    this.#race = race
  }

  /** Once this is set, the transaction cannot commit, whatever the response says. */
  get lastFailure(): { readonly cause: unknown } | undefined {
    return this.error ? { cause: this.error } : this.failure
  }

  fail(cause: unknown): void {
    this.failure ??= { cause }
  }

  /** A handler can throw any value. */
  isError(payload: unknown): boolean {
    return payload instanceof Error || (this.failure !== undefined && payload === this.failure.cause)
  }

  /** Keeps the transaction from committing after a refusal, even if a hook has changed the response since. */
  failIfRefused(): void {
    const { transaction } = this
    const { refusal } = this.own
    if (!refusal || transaction.isEnded) return
    if (transaction.isLauncher) this.fail(refusal)
    else transaction.markFailed(this.failure?.cause ?? refusal)
  }

  /**
   * Ends the work with a response of this status. Resolves with the error that must replace the response, if any.
   * @param unwanted why a success must not commit
   */
  async decide(status: number, unwanted: Error | undefined): Promise<HttpError | undefined> {
    const { transaction } = this
    if (!transaction.isLauncher && isRefusal(status, this)) {
      transaction.markFailed(this.failure?.cause ?? refusalWith(status))
      // Wait until the running work has ended. The caller may go on after this refusal, but only if the request has
      // left no work, and that is not known earlier.
      await transaction.complete().catch(() => {})
      return undefined
    }
    if (status >= 400) this.fail(refusalWith(status))
    else if (unwanted) this.fail(unwanted)
    const { failure } = this
    if (failure) void transaction.rollback(orStatus(failure.cause, status))
    try {
      await transaction.complete()
      return undefined
    } catch (error) {
      // The route's own failure already tells the caller of a rollback, but not of one that is stuck.
      const isTold = !transaction.isLauncher || hasCode(error, 'SEATA_ROLLED_BACK') || error === this.commitError
      return failure && isTold && !this.#race.claimsSuccess(status) ? undefined : toHttp(error as Error)
    }
  }

  /**
   * Makes sure that a joined request that has failed keeps no work, even if it has failed only after its branches were
   * prepared, as in a stream. Returns a promise if the response must wait for the veto.
   */
  giveUpIfFailed(status: number): Promise<void> | undefined {
    const { transaction, own, lastFailure: failure } = this
    if (transaction.isLauncher) return undefined
    if (failure || status >= 400) transaction.markFailed(failure?.cause ?? refusalWith(status))
    // The app has asked for the rollback, and a mere refusal would let the caller go on.
    if (transaction.isMarked && isRefusal(status, { own, failure })) transaction.forbidCommit(failure?.cause)
    return transaction.veto()
  }
}
