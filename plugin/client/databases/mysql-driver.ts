// The part of `mysql2` that wrapped pools use, and how they send their own statements. The driver is never imported.

import type { EventEmitter } from 'node:events'
import type { Session } from './database.ts'
import { ownUse } from './plain-pool.ts'

export type Callback = (error: unknown, ...results: unknown[]) => void

/** A connection or a pool. */
export interface Queryable {
  readonly config: object
  query(query: object, callback?: Callback): unknown
}

export interface ConnectionConfig {
  readonly host: string
  readonly port: number
  readonly database?: string
  readonly queryFormat?: unknown
}

type PromisePool = Record<'getConnection' | 'query' | 'execute' | 'end', () => Promise<unknown>>

/** A pool with callbacks. */
export interface Pool extends Queryable, EventEmitter {
  readonly config: { readonly connectionConfig: ConnectionConfig; readonly resetOnRelease?: boolean }
  getConnection(callback: Callback): void
  promise(promiseClass?: unknown): PromisePool
}

export type Rows = (string | null)[][]

/** These override whatever the application has set for its own queries. */
const AS_TEXT = {
  rowsAsArray: true,
  nestTables: false,
  namedPlaceholders: false,
  typeCast: (field: { string(): string | null }) => field.string()
}

/**
 * Resolves with rows of texts, with one such list for each result of a procedure, or with the header of a statement
 * that has no rows.
 */
export function query<T = Rows>(target: Queryable, sql: string): Promise<T> {
  return new Promise((resolve, reject) => {
    if ('getConnection' in target) {
      const connected: Callback = (error, result) => {
        if (error) return reject(error)
        const connection = result as Queryable & { release(): void }
        resolve(query<T>(connection, sql).finally(() => connection.release()))
      }
      return ownUse(() => (target as Pool).getConnection(connected))
    }
    // No option of a query turns off the application's own placeholders. The driver replaces them before `query`
    // returns.
    const config = target.config as { queryFormat?: unknown }
    const { queryFormat } = config
    config.queryFormat = undefined
    try {
      target.query({ sql, ...AS_TEXT }, (error, result) => (error ? reject(error) : resolve(result as T)))
    } finally {
      config.queryFormat = queryFormat
    }
  })
}

export function errnoOf(error: unknown): number {
  return (error as { errno?: number } | undefined)?.errno ?? 0
}

export function quoted(name: string): string {
  return `\`${name.replaceAll('`', '``')}\``
}

/** A literal that means the same in every character set and SQL mode. */
export function textLiteral(text: string): string {
  return `_utf8mb4 X'${Buffer.from(text).toString('hex')}'`
}

/** The connection with callbacks. */
export function queryableOf({ client }: Session): Queryable {
  return (client as { connection: Queryable }).connection
}
