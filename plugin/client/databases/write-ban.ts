// Lets code forbid the writes of a callback that no rollback would undo. Wrapped pools and their originals obey it.
import { AsyncLocalStorage } from 'node:async_hooks'
import type { Dialect } from './database.ts'
import { readSql } from './sql/sql.ts'

export interface WriteBan {
  /** Asked in the context of each statement, which may have outlasted the callback. */
  isInForce(): boolean
  /** Returns the error for a write, which is then not sent. */
  refuse(): Error
}

/** These statements run code that the text does not show. MySQL's DO only evaluates an expression, as SELECT does. */
const RUNS_CODE = { postgres: /(^|;)\s*(call|do|execute)\b/i, mysql: /(^|;)\s*(call|execute)\b/i }

const bans = new AsyncLocalStorage<WriteBan | undefined>()

/** @param ban replaces the ban of the calling code. Undefined lifts it */
export function withWriteBan<T>(ban: WriteBan | undefined, callback: () => T): T {
  return bans.run(ban, callback)
}

/** The ban of the calling code. */
export function currentBan(): WriteBan | undefined {
  const ban = bans.getStore()
  return ban?.isInForce() ? ban : undefined
}

/** The ban that this statement of the calling code would break. */
export function banOn(text: string, dialect: Dialect): WriteBan | undefined {
  const ban = currentBan()
  return ban && mayWrite(text, dialect) ? ban : undefined
}

export function mayWrite(text: string, dialect: Dialect): boolean {
  const sql = readSql(text, dialect)
  return sql.isWriting || sql.isImport || sql.has(RUNS_CODE[dialect])
}
