// What a wrapped pool asks of its mode, AT or XA, whatever its driver. wrappers.ts shows how the parts fit.
import { SeataError } from '../common/errors.ts'
import type { Dialect } from '../databases/database.ts'
import type { ManagedTransaction, Transactions } from '../transactions/transaction.ts'

/** Sends a statement of the user. */
export interface Send {
  /**
   * @param edit changes the statement's text
   * @param on sends the statement on another connection of the driver
   */
  (edit?: (sql: string) => string, on?: object): Promise<unknown>
  /** The statement's parameters. */
  readonly values?: unknown
}

/** Gets the statements of one connection before the driver does. */
export interface Interceptor {
  /** The global transaction of the open local one. */
  readonly owner: ManagedTransaction | undefined
  /** True if the statement concerns no global transaction. The caller must then send it as it is, and at once. */
  passes(sql: string, isStream?: boolean): boolean
  /** Runs a statement for the transaction of the calling code. A stream ends only when the application has read it. */
  run(sql: string, send: Send, isStream?: boolean): Promise<unknown>
  /** Like `run`, for a statement of `pool.query`. It is called inside `Mode.statement`. */
  runOnce(transaction: ManagedTransaction | undefined, sql: string, send: Send, isStream?: boolean): Promise<unknown>
  /** Like `run`, for a cursor of pg, which does not report its end. */
  stream(sql: string, start: () => void): Promise<unknown>
  /** The error for a command of the driver that is not sent. The connection is then closed at its release. */
  refuse(reason: string): Error
  /**
   * Calls `release` when the connection may go back to its pool. The mode itself returns a connection from
   * `Mode.borrow`.
   */
  release(release: (mustClose: boolean) => void, isClosing?: boolean): void
}

export interface Borrowed {
  /** The driver's own connection object. */
  readonly connection: object
  readonly interceptor: Interceptor
}

export interface Mode {
  readonly transactions: Transactions
  current(): ManagedTransaction | undefined
  /** The transaction that waits for this statement of the pool. */
  transactionFor(sql: string): ManagedTransaction | undefined
  /** True if the statement goes to the original pool. */
  passes(sql: string, isStream?: boolean): boolean
  /** Runs any other statement of the pool: in the current transaction, or outside if that commits meanwhile. */
  statement<T>(sql: string, run: (transaction?: ManagedTransaction) => Promise<T>): Promise<T>
  /** @param connection a connection that the original pool has handed out */
  intercept(connection: object): Interceptor
  /** A connection for the calling code. Undefined if it must take one from the original pool. */
  borrow?(): Promise<Borrowed> | undefined
}

export function unsupported(message: string, transaction?: { readonly xid: string }): SeataError {
  return new SeataError('SEATA_STATEMENT_UNSUPPORTED', message, { xid: transaction?.xid })
}

/** What the driver would return for a statement such as BEGIN, which we answer without sending it. */
export function resultOf(dialect: Dialect, command: string): unknown {
  return dialect === 'postgres'
    ? { command, rowCount: null, oid: null, rows: [], fields: [] }
    : [{ fieldCount: 0, affectedRows: 0, insertId: 0, info: '', serverStatus: 2, warningStatus: 0, changedRows: 0 }]
}

const REFUSALS = [
  'SEATA_STATEMENT_UNSUPPORTED',
  'SEATA_TRANSACTION_ENDED',
  'SEATA_LOCAL_TRANSACTION_LOST',
  'SEATA_CANNOT_UNDO'
]

/** A refused statement may have been the clean-up of its session, so its connection must not be used again. */
export function isRefusal(error: unknown): boolean {
  return error instanceof SeataError && REFUSALS.includes(error.code)
}
