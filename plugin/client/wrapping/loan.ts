// Takes a connection back from a borrower that has given up after we refused its statement.
//
// Drizzle and much hand-written code skip `release()` if a statement fails that never fails on a plain pool, such as
// BEGIN. But any caller can make us refuse it, by hanging up. So we close a connection if all of this holds:
// - It was borrowed and used only inside a global transaction, which has ended. Other connections may be long-lived.
// - We have refused a statement of that transaction, and this connection has since got at most a ROLLBACK, SET or
//   RESET.
// - The borrower has had one turn of the event loop to react, and has no statement running.
// From then on, nothing that the borrower does reaches the connection or the pool.
import { setImmediate } from 'node:timers/promises'
import { SeataError } from '../common/errors.ts'
import type { Dialect } from '../databases/database.ts'
import { readSql } from '../databases/sql/sql.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'
import { type Interceptor, type Mode, resultOf, type Send } from './mode.ts'

/** The connections that may be taken back. */
const loans = new Set<Loan>()

/** Stands in front of the mode's interceptor for one connection, through all of its loans. */
export class Loan implements Interceptor {
  readonly #inner: Interceptor
  readonly #mode: Mode
  readonly #dialect: Dialect
  readonly #close: () => void
  /** The transaction in which the connection was borrowed. */
  #transaction: ManagedTransaction | undefined
  /** Our last refusal, until the borrower sends further work or releases the connection. */
  #refusal: SeataError | undefined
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
    this.#transaction = this.#mode.current()
    if (this.#transaction) loans.add(this)
  }

  get owner(): ManagedTransaction | undefined {
    return this.#inner.owner
  }

  passes(sql: string, isStream?: boolean): boolean {
    if (this.isTakenBack || !this.#inner.passes(sql, isStream)) return false
    this.#end()
    return true
  }

  run(sql: string, send: Send, isStream?: boolean): Promise<unknown> {
    if (!this.isTakenBack) return this.#watch(sql, () => this.#inner.run(sql, send, isStream))
    // Closing the connection has ended its local transaction and its settings.
    return this.#isCleanUp(sql) ? Promise.resolve(resultOf(this.#dialect, 'ROLLBACK')) : Promise.reject(this.#refusal)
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
    noteFailure(this.#mode.current(), error)
    return error
  }

  release(release: (mustClose: boolean) => void, isClosing?: boolean): void {
    if (this.isTakenBack) return
    this.#end()
    this.#inner.release(release, isClosing)
  }

  #watch(sql: string, start: () => Promise<unknown>): Promise<unknown> {
    if (this.#refusal && !this.#isCleanUp(sql)) this.#refusal = undefined
    const transaction = this.#mode.current() ?? this.owner
    try {
      const result = start()
      this.#last = result.catch((error) => noteFailure(transaction, error))
      return result
    } catch (error) {
      noteFailure(transaction, error)
      throw error
    }
  }

  /** Takes the connection back in due course, if it was borrowed in the transaction with this XID. */
  async noteRefusal(xid: string, refusal: SeataError): Promise<void> {
    if (this.#transaction?.xid !== xid) return
    this.#refusal = refusal
    await this.#transaction.whenEnded()
    for (let last: unknown; last !== this.#last; await setImmediate()) await (last = this.#last)
    if (this.#refusal !== refusal || !loans.delete(this)) return
    this.isTakenBack = true
    this.#inner.release(this.#close, true)
  }

  #end(): void {
    loans.delete(this)
    this.#transaction = this.#refusal = undefined
  }

  #isCleanUp(sql: string): boolean {
    const { kinds, effects } = readSql(sql, this.#dialect)
    return kinds.join() === 'rollback' || effects.onlySets
  }
}

/** Watches a statement of `pool.query` for a refusal. */
export function watched<T>(transaction: ManagedTransaction | undefined, result: Promise<T>): Promise<T> {
  return result.catch((error) => {
    noteFailure(transaction, error)
    throw error
  })
}

/** A refusal concerns all connections of its transaction, because the error passes through the code that holds them. */
function noteFailure(transaction: ManagedTransaction | undefined, error: unknown): void {
  if (transaction && error instanceof SeataError)
    for (const loan of loans) void loan.noteRefusal(transaction.xid, error)
}
