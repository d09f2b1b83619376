// Takes a connection back from a borrower that has given up after we refused its statement.
//
// Drizzle and much hand-written code skip `release()` if a statement fails that never fails on a plain pool, such as
// BEGIN. But any caller can make us refuse it, by hanging up. So we close a connection if all of this holds:
// - It was borrowed inside a global transaction, and the work of that transaction is over.
// - It has run nothing outside that transaction, and has taken no session lock. Such a connection may be long-lived.
// - We have refused a statement of that transaction or connection, and the connection has since got only clean-up.
//   A lock conflict does not count if the work has succeeded, because a plain pool has lock conflicts too.
// - The borrower has had one turn of the event loop to react, and has no statement running.
// From then on, nothing that the borrower does reaches the connection or the pool.
import { setImmediate } from 'node:timers/promises'
import { SeataError } from '../common/errors.ts'
import type { WriteBan } from '../common/write-ban.ts'
import type { Dialect } from '../databases/database.ts'
import { readSql } from '../databases/sql/sql.ts'
import { banOn } from '../databases/write-ban.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'
import { type Interceptor, type Mode, resultOf, type Send } from './mode.ts'

/**
 * The connections that may be taken back after an error, by the outermost transaction in which they were borrowed.
 * There is a set for each kind of error, with only the loans that have not heard of such an error yet. A timeout can
 * refuse thousands of statements at once, and each refusal would otherwise visit all loans.
 */
const loans = new WeakMap<ManagedTransaction, Record<'conflict' | 'refusal', Set<Loan>>>()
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
  /** The answer to all further work, once the connection is taken back. */
  #takenBack: SeataError | undefined

  /** @param close closes the driver's connection, and removes it from its pool */
  constructor(inner: Interceptor, mode: Mode, dialect: Dialect, close: () => void) {
    this.#inner = inner
    this.#mode = mode
    this.#dialect = dialect
    this.#close = close
  }

  /** Call it in the context of the borrower. */
  lend(): void {
    this.#transaction = this.#mode.current()?.outermost
    this.#awaitRefusal()
  }

  #awaitRefusal(): void {
    this.#refusal = undefined
    if (!this.#transaction) return
    const sets = loans.getOrInsertComputed(this.#transaction, () => ({ conflict: new Set(), refusal: new Set() }))
    for (const set of Object.values(sets)) set.add(this)
  }

  get isTakenBack(): boolean {
    return this.#takenBack !== undefined
  }

  get owner(): ManagedTransaction | undefined {
    return this.#inner.owner
  }

  /** Each statement of the borrower comes here first. */
  passes(sql: string, isStream?: boolean): boolean {
    this.#mode.transactions.giveUpFailed()
    if (this.isTakenBack || this.#banOn(sql) || !this.#inner.passes(sql, isStream)) return false
    this.#end()
    return true
  }

  run(sql: string, send: Send, isStream?: boolean): Promise<unknown> {
    if (!this.isTakenBack) return this.#watch(sql, () => this.#inner.run(sql, send, isStream))
    // Closing the connection has ended its local transaction and its settings.
    return this.#isCleanUp(sql) ? Promise.resolve(resultOf(this.#dialect, 'ROLLBACK')) : Promise.reject(this.#takenBack)
  }

  runOnce(...args: Parameters<Interceptor['runOnce']>): Promise<unknown> {
    const [, sql] = args
    return this.#refuseBanned(sql) ?? this.#inner.runOnce(...args)
  }

  stream(sql: string, start: () => void): Promise<unknown> {
    return this.isTakenBack ? Promise.reject(this.#takenBack) : this.#watch(sql, () => this.#inner.stream(sql, start))
  }

  refuse(reason: string): Error {
    if (this.#takenBack) return this.#takenBack
    const error = this.#inner.refuse(reason)
    noteFailure(this.#mode.current(), error)
    return error
  }

  release(release: (mustClose: boolean) => void, isClosing?: boolean): void {
    if (this.isTakenBack) return
    this.#end()
    this.#inner.release(release, isClosing)
  }

  /** A write that joins a global transaction is undone with it, so no ban applies. */
  #banOn(sql: string): WriteBan | undefined {
    const ban = banOn(sql, this.#dialect)
    return ban && !this.owner?.xid && !this.#mode.transactions.place().transaction ? ban : undefined
  }

  #refuseBanned(sql: string): Promise<never> | undefined {
    const ban = this.#banOn(sql)
    return ban && Promise.reject(ban.refuse())
  }

  #watch(sql: string, start: () => Promise<unknown>): Promise<unknown> {
    if (this.#refusal && !this.#isCleanUp(sql)) this.#awaitRefusal()
    const transaction = this.#mode.current() ?? this.owner
    const isOutside = transaction?.outermost !== this.#transaction
    // Only the borrower's own `requiresNew` or `notSupported` may still give the connection up after a refusal.
    if (isOutside && !this.#mode.transactions.place().hasSuspended(this.#transaction?.xid)) this.#end()
    const failed = (error: unknown) => {
      noteFailure(transaction, error)
      if (isOutside && error instanceof SeataError) noteFailure(this.#transaction, error)
      else if (isOutside) this.#end()
    }
    try {
      const result = this.#refuseBanned(sql) ?? start()
      this.#last = result.then(() => (isOutside || SESSION_LOCK.test(sql)) && this.#end(), failed)
      return result
    } catch (error) {
      failed(error)
      throw error
    }
  }

  /** Takes the connection back in due course, unless its borrower goes on or releases it. */
  async noteRefusal(refusal: SeataError): Promise<void> {
    const transaction = this.#transaction!
    const isConflict = kindOf(refusal) === 'conflict'
    if (isConflict) loans.get(transaction)!.conflict.delete(this)
    else this.#leaveLoans()
    this.#refusal = refusal
    if (!(await transaction.whenWorkIsOver()) || (isConflict && !transaction.isRollbackOnly)) return
    for (let last: unknown; last !== this.#last; await setImmediate()) await (last = this.#last)
    if (this.#refusal !== refusal || this.isTakenBack) return
    this.#leaveLoans()
    // The refusal is not the cause of this error, or a conflict that is long over would invite a retry.
    this.#takenBack = new SeataError(
      'SEATA_CONNECTION_TAKEN_BACK',
      `this connection was closed, because its transaction ended after ${refusal.code} without releasing it: take a new one from the pool`,
      { xid: transaction.xid }
    )
    this.#inner.release(this.#close, true)
  }

  #leaveLoans(): void {
    if (this.#transaction) for (const set of Object.values(loans.get(this.#transaction)!)) set.delete(this)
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
export function noteFailure(transaction: ManagedTransaction | undefined, error: unknown): void {
  if (!transaction || !(error instanceof SeataError)) return
  for (const loan of loans.get(transaction.outermost)?.[kindOf(error)] ?? []) void loan.noteRefusal(error)
}

/** After a conflict, the transaction can go on. */
function kindOf({ code }: SeataError): 'conflict' | 'refusal' {
  return code === 'SEATA_LOCK_CONFLICT' || code === 'SEATA_POOL_FULL' ? 'conflict' : 'refusal'
}
