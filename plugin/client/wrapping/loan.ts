// Takes a connection back from a borrower that has given up after we refused its statement.
//
// Drizzle and much hand-written code skip `release()` if a statement fails that never fails on a plain pool, such as
// BEGIN. But any caller can make us refuse it, by hanging up. So we close a connection if all of this holds:
// - It was borrowed inside a global transaction, and the work of that transaction is over.
// - It has run nothing outside that transaction, and has taken no session lock. Such a connection may be long-lived.
// - We have refused a statement of that transaction or connection, and the connection has since got only clean-up.
// - The borrower has had one turn of the event loop to react, and has no statement running.
// From then on, nothing that the borrower does reaches the connection or the pool.
import { setImmediate } from 'node:timers/promises'
import { SeataError } from '../common/errors.ts'
import type { Dialect } from '../databases/database.ts'
import { readSql } from '../databases/sql/sql.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'
import { type Interceptor, type Mode, resultOf, type Send } from './mode.ts'

/** The connections that may be taken back, by the outermost transaction in which they were borrowed. */
const loans = new WeakMap<ManagedTransaction, Set<Loan>>()
const SESSION_LOCK = /\b(pg_(try_)?advisory_lock(_shared)?|get_lock)\s*\(/i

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
    const transaction = (this.#transaction = this.#mode.current()?.outermost)
    if (transaction) loans.set(transaction, (loans.get(transaction) ?? new Set<Loan>()).add(this))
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
    const failed = (error: unknown) => {
      noteFailure(transaction, error)
      // The refusal may also belong to a `requiresNew` inside the borrower's transaction.
      if (this.#transaction?.isEnded === false) noteFailure(this.#transaction, error)
    }
    try {
      const result = start()
      this.#last = result.then(() => SESSION_LOCK.test(sql) && this.#end(), failed)
      return result
    } catch (error) {
      failed(error)
      throw error
    }
  }

  /** Takes the connection back in due course, unless its borrower goes on or releases it. */
  async noteRefusal(refusal: SeataError): Promise<void> {
    this.#refusal = refusal
    if (!(await this.#transaction!.whenWorkIsOver())) return
    for (let last: unknown; last !== this.#last; await setImmediate()) await (last = this.#last)
    if (this.#refusal !== refusal || !this.#leaveLoans()) return
    this.isTakenBack = true
    this.#inner.release(this.#close, true)
  }

  #leaveLoans(): boolean | undefined {
    return this.#transaction && loans.get(this.#transaction)!.delete(this)
  }

  #end(): void {
    this.#leaveLoans()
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
    for (const loan of loans.get(transaction.outermost) ?? []) void loan.noteRefusal(error)
}
