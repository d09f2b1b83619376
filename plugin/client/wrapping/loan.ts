// Takes a connection back from a borrower that has given up after we refused its statement.
//
// Drizzle and much hand-written code skip `release()` if a statement fails that never fails on a plain pool, such as
// BEGIN. But any caller can make us refuse it, by hanging up. So we close a connection if all of this holds:
// - It was borrowed inside a global transaction, and that has ended. Other connections may serve many transactions.
// - We have refused a statement of that transaction, and only clean-up (ROLLBACK, SET or RESET) has followed.
// - The borrower has had one turn of the event loop to react, and has no statement running.
// From then on, nothing that the borrower does reaches the connection or the pool.
import { setImmediate } from 'node:timers/promises'
import { SeataError } from '../common/errors.ts'
import type { Dialect } from '../databases/database.ts'
import { readSql } from '../databases/sql/sql.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'
import { type Interceptor, type Mode, resultOf, type Send } from './mode.ts'

/** Stands in front of the mode's interceptor for one connection, through all of its loans. */
export class Loan implements Interceptor {
  readonly #inner: Interceptor
  readonly #mode: Mode
  readonly #dialect: Dialect
  readonly #close: () => void
  /** The transaction in which the connection was borrowed. */
  #xid: string | undefined
  /** Our last refusal, until the borrower sends further work or releases the connection. */
  #refusal: SeataError | undefined
  #running = 0
  #last: Promise<unknown> = Promise.resolve()
  isTakenBack = false

  /** @param close closes the driver's connection, and removes it from its pool */
  constructor(inner: Interceptor, mode: Mode, dialect: Dialect, close: () => void) {
    this.#inner = inner
    this.#mode = mode
    this.#dialect = dialect
    this.#close = close
  }

  /** Call it in the context of the borrower. */
  lend(): void {
    this.#xid = this.#mode.current()?.xid
  }

  get owner(): ManagedTransaction | undefined {
    return this.#inner.owner
  }

  passes(sql: string, isStream?: boolean): boolean {
    if (this.isTakenBack || !this.#inner.passes(sql, isStream)) return false
    // We cannot see when such a statement ends, so the connection stays with its borrower.
    this.#refusal = undefined
    return true
  }

  run(sql: string, send: Send, isStream?: boolean): Promise<unknown> {
    if (!this.isTakenBack) return this.#watch(sql, () => this.#inner.run(sql, send, isStream))
    // Closing the connection has rolled its local transaction back.
    return this.#isRollback(sql) ? Promise.resolve(resultOf(this.#dialect, 'ROLLBACK')) : Promise.reject(this.#refusal)
  }

  runOnce(...args: Parameters<Interceptor['runOnce']>): Promise<unknown> {
    return this.#inner.runOnce(...args)
  }

  stream(sql: string, start: () => void): Promise<unknown> {
    return this.isTakenBack ? Promise.reject(this.#refusal) : this.#watch(sql, () => this.#inner.stream(sql, start))
  }

  refuse(reason: string): Error {
    if (this.isTakenBack) return this.#refusal!
    const error = this.#inner.refuse(reason)
    this.#noteEnd('', this.#mode.current(), error)
    return error
  }

  release(release: (mustClose: boolean) => void, isClosing?: boolean): void {
    if (this.isTakenBack) return
    this.#xid = this.#refusal = undefined
    this.#inner.release(release, isClosing)
  }

  #watch(sql: string, start: () => Promise<unknown>): Promise<unknown> {
    const transaction = this.#mode.current() ?? this.owner
    const noteEnd = (error?: unknown) => {
      this.#running--
      this.#noteEnd(sql, transaction, error)
    }
    this.#running++
    try {
      const result = start()
      this.#last = result.then(() => noteEnd(), noteEnd)
      return result
    } catch (error) {
      noteEnd(error)
      throw error
    }
  }

  #noteEnd(sql: string, transaction: ManagedTransaction | undefined, error: unknown): void {
    if (error instanceof SeataError && transaction && transaction.xid === this.#xid) {
      this.#refusal = error
      void this.#takeBackAfter(transaction, error)
    } else if (this.#refusal && !this.#isRollback(sql) && !readSql(sql, this.#dialect).effects.onlySets) {
      this.#refusal = undefined
    }
  }

  async #takeBackAfter(transaction: ManagedTransaction, refusal: SeataError): Promise<void> {
    await transaction.whenEnded()
    do await this.#last.then(() => setImmediate())
    while (this.#running > 0 && this.#refusal === refusal)
    if (this.#refusal !== refusal || this.isTakenBack) return
    this.isTakenBack = true
    this.#inner.release(this.#close, true)
  }

  #isRollback(sql: string): boolean {
    return readSql(sql, this.#dialect).kinds.join() === 'rollback'
  }
}
