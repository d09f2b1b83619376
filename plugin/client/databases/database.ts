// What the fence and automatic rollback need from a database, whatever its driver.

/** A pool of `pg`, of `mysql2` or of `mysql2/promise`. The drivers are optional, so their types cannot be imported. */
export type DatabasePool =
  | { readonly totalCount: number; connect(): Promise<unknown> }
  | { getConnection(...args: never[]): unknown }

export type Dialect = 'postgres' | 'mysql'

/** A connection in a local transaction. */
export interface Session {
  /** The driver's own object, for the handlers of the user. */
  readonly client: unknown
  /** Resolves with the rows as arrays. Parameters are written as `?`. */
  query(sql: string, values?: readonly (string | number)[]): Promise<unknown[][]>
}

export interface Database {
  readonly dialect: Dialect
  /** Resolves only if everything that `work` did is committed. If it rejects, the commit may have happened nevertheless. */
  transaction<T>(work: (session: Session) => Promise<T>): Promise<T>
  /** Opens a second pool with the settings of this one. */
  duplicate(): Database
  close(): Promise<void>
}
