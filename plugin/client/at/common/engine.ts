// What automatic rollback needs from a kind of database and its driver.

import { SeataError } from '../../common/errors.ts'
import type { Database, Queries, Session } from '../../databases/database.ts'
import type { Pools } from '../../databases/databases.ts'
import type { Send } from '../../wrapping/mode.ts'
import type { Change, Row } from './changes.ts'

export interface Table {
  /** As it is written in SQL. */
  readonly name: string
  /** As Java's client writes it in lock keys. */
  readonly lockName: string
  readonly columns: readonly {
    readonly name: string
    readonly isNumber?: boolean
    readonly isGenerated?: boolean
    readonly isUpdatedAutomatically?: boolean
  }[]
  readonly key: readonly string[]
  /** The text of each key column is the one that Java's client uses. */
  readonly hasJavaKey: boolean
  /** Why changes of this table cannot be undone. It completes the sentence "… because". */
  readonly problem: string | null
}

/** Some columns of the table with this `lockName`. */
export interface Columns {
  readonly table: string
  readonly columns: readonly string[]
  /** Texts that differ in case, accents or spaces may count as equal. */
  readonly isLoose?: boolean
}

export interface Constraints {
  /** `condition` lists the columns that decide whether a row is in a partial index. */
  readonly uniques: readonly (Columns & { readonly condition: readonly string[] })[]
  readonly foreignKeys: readonly { readonly child: Columns; readonly parent: Columns }[]
}

export interface MigrationOptions {
  /** Also change the application's own triggers, so that they do not fire in a rollback. */
  readonly adaptTriggers?: boolean | undefined
  /** Only the triggers that are missing or outdated, for a database that has the rest. */
  readonly changedOnly?: boolean | undefined
}

export const NO_KEY = 'it has no primary key, and no unique index on NOT NULL columns: add one'
export const ADAPT_TRIGGERS = 'run migrate --mode at --adapt-triggers, or apply the SQL from at-sql --adapt-triggers'

export interface Captured {
  /** In the order in which they were made, as far as the database tells it. */
  readonly changes: readonly Change[]
  /** All tables that may have been written. */
  readonly tables: readonly Table[]
  /**
   * Set only for final changes, which are never undone: the written tables whose changed rows are not known, because
   * the rows are too many, or the triggers could not record them.
   */
  readonly unrecorded?: readonly Table[]
  /** The largest undo log that the database accepts, if it has a limit. */
  readonly maxBytes?: number
}

export interface UndoRecord {
  readonly xid: string
  readonly branchId: bigint
  readonly changes: Buffer
}

export type Check = (captured: Captured) => Promise<void>

/**
 * Reads the client's tables for an open local transaction. That must not wait for a further connection: a pooler that
 * is paused or full gives out none until the local transaction has ended.
 */
export interface Reader extends Pick<Queries, 'query'> {
  /**
   * Whether the last query has missed a commit that removed children of the parent rows that these changes remove. That
   * happens if it had to use the snapshot of the local transaction.
   */
  hasMissedRemoval(changes: readonly Change[]): Promise<boolean>
}

/** The triggers cannot record a statement whose changes are final. It may be sent again with `isRecorded: false`. */
export class Unrecordable extends Error {}

/** The local transactions of one connection. Each method resolves with what the user's statement would have. */
export interface Capture {
  readonly reader: Reader
  /**
   * Begins a local transaction whose changes are recorded.
   * @param isFinal the changes are never undone, so any that cannot be recorded count as `unrecorded`
   * @param sql the user's own BEGIN statement, if there is one
   */
  begin(isFinal: boolean, sql?: string): Promise<unknown>
  /**
   * Sends a read-only query in fewer round trips. Resolves with undefined if the caller must send it in the ordinary
   * way, as when it turns out to write. The query has then left no change.
   */
  read(send: Send, sql: string): Promise<{ result: unknown } | undefined>
  /** Sends a statement in the open local transaction, and explains the errors of our triggers. */
  send(send: Send, sql: string, isRecorded?: boolean): Promise<unknown>
  /**
   * Notes a statement outside of our local transactions. Returns the edit that its text needs, if it asks the session
   * about a statement after which we have sent our own.
   */
  editFor?(sql: string): ((sql: string) => string) | undefined
  /** Sends a statement outside of our local transactions, if it may need an edit or a repair of its result. */
  sendPlain?(send: Send, sql: string): Promise<unknown>
  /**
   * Like `send`, but if `check` rejects the statement's changes, the statement fails as if the database had refused it.
   * Final changes that have passed the check are left out of `take`.
   */
  sendChecked(send: Send, sql: string, check: Check): Promise<unknown>
  /**
   * Returns the recorded changes, and removes their images from the database. Rejects if the transaction cannot be
   * committed.
   */
  take(): Promise<Captured>
  commit(record?: UndoRecord): Promise<unknown>
  /** Whether the local transaction is certainly not committed after this error of `commit`. */
  isRolledBack(error: unknown): boolean
  /**
   * Closes the connection if the rollback fails. Rejects with SEATA_NEEDS_OPERATOR if a change could not be rolled
   * back.
   */
  rollback(): Promise<unknown>
}

export interface Installation {
  /** The id that the migration has generated. It tells databases apart that have the same resource id by mistake. */
  readonly id: string
  /** The name of `undo_log` in SQL. */
  readonly undoLog: string
  /** Risks that keep no table from being written, each with its remedy. */
  readonly warnings: readonly string[]
  /** The tables that have our triggers. */
  readonly tables: readonly Table[]
  /** The tables without our triggers, each with its problem. */
  readonly otherTables: readonly Pick<Table, 'name' | 'problem'>[]
  readonly constraints: Constraints
}

/**
 * The steps of a rollback, in the local transaction of `session`. They reject with SEATA_CANNOT_UNDO if only a person
 * can help.
 */
export interface Restorer {
  /** Null if there is no such table. */
  describe(table: string): Promise<Table | null>
  /** Locks and returns the current rows that have the same keys as `rows`. */
  lock(table: string, rows: readonly Row[]): Promise<Row[]>
  /** The columns that the application's triggers may compute, or compute from. */
  triggerColumns(table: string, sharedColumns: ReadonlySet<string>): Promise<string[]>
  /** Undoes exactly these changes, and changes no other row. */
  restore(changes: readonly Change[]): Promise<void>
}

export interface Engine {
  /** @param connection the driver's own connection object */
  capture(connection: object, limits: Limits): Capture
  readonly pools: Pools
  /** Runs a local transaction with READ COMMITTED, and without a role that the application sets on its connections. */
  transaction<T>(work: (session: Session) => Promise<T>, database?: Database): Promise<T>
  /** Rejects with SEATA_AT_UNAVAILABLE if the migration is missing or outdated. */
  inspect(): Promise<Installation>
  /** To be called first in the work of `transaction`. */
  restorer(session: Session): Promise<Restorer>
}

export interface Limits {
  /** The most row changes of one local transaction. */
  readonly maxRows: number
  /** The most bytes that the images of these changes may take. */
  readonly maxBytes: number
}

/** @param reason completes the sentence "… because" */
export function cannotUndo(table: string, reason: string, cause?: unknown): SeataError {
  return new SeataError('SEATA_CANNOT_UNDO', `changes of ${table} cannot be undone, because ${reason}`, { cause })
}

/** The migration has not run, so no branch can exist. */
export class NotInstalled extends SeataError {}

export function notInstalled(reason: string, kind: typeof SeataError = NotInstalled): SeataError {
  return new kind(
    'SEATA_AT_UNAVAILABLE',
    `${reason}: run "fastify-seata migrate URL --mode at", or apply the SQL from "fastify-seata at-sql URL"`
  )
}
