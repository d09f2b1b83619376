// Which outgoing calls carry the XID, and what their results mean for the transaction.
import { AsyncLocalStorage } from 'node:async_hooks'
import { invalidOption, SeataError } from '../common/errors.ts'
import type { ManagedTransaction, Transactions } from '../transactions/transaction.ts'

/** Reports the status of the answer, or why there is none. Only the first report counts. */
export type EndCall = (result: number | Error) => void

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
  begin(transaction: ManagedTransaction, origin: string): EndCall {
    transaction.assertOpen()
    const { promise, resolve } = Promise.withResolvers<void>()
    void transaction.track(() => promise)
    let mustSucceed = this.#tolerant.getStore() !== transaction
    return (result) => {
      const isAnswer = typeof result === 'number'
      if (mustSucceed && (!isAnswer || result >= 500)) {
        const message = isAnswer ? `${origin} answered ${result}` : `${origin} did not answer`
        const details = { xid: transaction.xid, cause: isAnswer ? undefined : result }
        transaction.setRollbackOnly(new SeataError('SEATA_CALL_FAILED', message, details))
      }
      mustSucceed = false
      resolve()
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
