// Which outgoing calls carry the XID, and what their results mean for the transaction.
import { AsyncLocalStorage } from 'node:async_hooks'
import { invalidOption, SeataError } from '../common/errors.ts'
import { withReason } from '../common/reasons.ts'
import type { ManagedTransaction, Transactions } from '../transactions/transaction.ts'

export interface Call {
  /**
   * Reports the status of the answer, or why there is none. Only the first report counts.
   * @param isHarmless a failure has left no work
   */
  end(result: number | Error, isHarmless?: boolean): void
  /** Makes the transaction roll back, even if the call may fail. @param reason follows the callee's origin in a sentence */
  forbidCommit(reason: string): void
}

export const IS_ROLLBACK_ONLY = 'has made the transaction rollback-only'

export class Calls {
  readonly transactions: Transactions
  readonly origins: ReadonlySet<string>
  /** The transaction that survives failed calls of the running code. One that begins inside `mayFail` does not inherit this. */
  readonly #tolerant = new AsyncLocalStorage<ManagedTransaction | undefined>()

  constructor(transactions: Transactions, propagateTo: readonly string[] = []) {
    if (!Array.isArray(propagateTo)) throw invalidOrigins()
    this.transactions = transactions
    this.origins = new Set(propagateTo.map(parseOrigin))
  }

  mayFail<T>(work: () => T | PromiseLike<T>): Promise<T> {
    return this.#tolerant.run(this.transactions.current(), async () => await work())
  }

  /** Makes the commit wait for a call. Throws SEATA_TRANSACTION_ENDED. */
  begin(transaction: ManagedTransaction, origin: string): Call {
    const { xid } = transaction
    const release = transaction.hold()
    this.transactions.extending(xid)
    const mayFail = this.#tolerant.getStore() === transaction
    const fail = (reason: string, cause?: unknown) => {
      const error = new SeataError('SEATA_CALL_FAILED', `${origin} ${reason}`, { xid, cause })
      transaction.setRollbackOnly(withReason(error, `${error.code}: ${error.message}`))
    }
    let hasEnded = false
    return {
      end(result, isHarmless = false) {
        if (hasEnded) return
        hasEnded = true
        const isAnswer = typeof result === 'number'
        const hasFailed = !isAnswer || result >= 500
        // A caller with mayFail accepts what a failed callee has left, but a nested transaction is all or nothing.
        if (!hasFailed || transaction.isNested) transaction.noteBranch()
        if (hasFailed && !mayFail && !isHarmless)
          fail(isAnswer ? `answered ${result}` : 'did not answer', isAnswer ? undefined : result)
        release()
      },
      forbidCommit(reason) {
        transaction.noteBranch()
        fail(reason)
      }
    }
  }
}

function parseOrigin(text: string): string {
  const url = URL.parse(text)
  if (!url || !/^https?:$/.test(url.protocol) || url.href !== `${url.origin}/` || url.host.includes('*'))
    throw invalidOrigins()
  return url.origin
}

function invalidOrigins(): SeataError {
  return invalidOption('propagateTo', 'a list of origins such as http://payment:8080, without paths or wildcards')
}
