// Statements of the client itself, whatever sends them: a connection, a pool, or a shared statement.

export type Values = readonly (string | number)[]

export interface Statement {
  readonly sql: string
  readonly values: Values
}

/** Parameters are written as `?`. */
export interface Queries {
  /** Resolves with the rows as arrays. */
  query(sql: string, values?: Values): Promise<unknown[][]>
  /** Resolves with the number of changed rows. */
  change(sql: string, values?: Values): Promise<number>
}
