// Carries a client's transactions to other services.
import type { Transactions } from '../transactions/transaction.ts'
import { Calls } from './calls.ts'
import { intercept, stopIntercepting } from './global-dispatcher.ts'
import { watchNodeHttp } from './node-http.ts'
import { createInterceptor, type Interceptor } from './undici.ts'

export interface OutgoingApi {
  /** For a dispatcher of your own: `new Agent().compose(seata.interceptor)`. */
  readonly interceptor: Interceptor
  /** Calls in `work` carry the XID, but a 5xx or a missing answer does not make the transaction rollback-only. */
  mayFail<T>(work: () => T | PromiseLike<T>): Promise<T>
}

export class Outgoing {
  readonly api: OutgoingApi
  readonly #calls: Calls
  #unwatch: (() => void) | undefined
  #isClosed = false

  constructor(transactions: Transactions, propagateTo: readonly string[] | undefined) {
    const calls = new Calls(transactions, propagateTo)
    this.#calls = calls
    this.api = { interceptor: createInterceptor(calls), mayFail: (work) => calls.mayFail(work) }
  }

  /** To be called before each transaction, because the program may replace the global dispatcher at any time. */
  install(): void {
    if (this.#isClosed || this.#calls.origins.size === 0) return
    intercept(this.api.interceptor)
    this.#unwatch ??= watchNodeHttp(this.#calls)
  }

  close(): void {
    this.#isClosed = true
    stopIntercepting(this.api.interceptor)
    this.#unwatch?.()
  }
}
