// Tells which SQL a ban on writes forbids. Wrapped pools and their originals obey it.
import { currentBan, type WriteBan } from '../common/write-ban.ts'
import type { Dialect } from './database.ts'
import { readSql } from './sql/sql.ts'

/** These statements run code that the text does not show. MySQL's DO only evaluates an expression, as SELECT does. */
const RUNS_CODE = { postgres: /(^|;)\s*(call|do|execute)\b/i, mysql: /(^|;)\s*(call|execute)\b/i }

/** The ban that this statement of the calling code would break. */
export function banOn(text: string, dialect: Dialect): WriteBan | undefined {
  const ban = currentBan()
  return ban && mayWrite(text, dialect) ? ban : undefined
}

export function mayWrite(text: string, dialect: Dialect): boolean {
  const sql = readSql(text, dialect)
  return sql.isWriting || sql.isImport || sql.has(RUNS_CODE[dialect])
}
