// Limits the waits for the database's own locks, and explains their errors. The errors keep their class and code, by
// which applications recognize them.

import { LOCK_TIMEOUTS } from '../../../tc-core/wire/own-client.ts'
import type { Dialect } from './database.ts'

/** Serialization failures and deadlocks. */
const COLLISIONS: readonly unknown[] = ['40001', '40P01', 'ER_LOCK_DEADLOCK']

const LIKELY_CAUSES =
  'Likely causes are a slow transaction, a deadlock across databases, or a second call or a step that needs rows which its own transaction has locked'
/** The mark is in the message, because Prisma keeps only that. */
const MARK = ' (a conflict in a global transaction)'

const MYSQL_LIMITS = ['innodb_lock_wait_timeout', 'lock_wait_timeout']
/** Undoes `limitLockWaits` on MySQL. */
export const RESTORE_LOCK_WAITS = `SET ${MYSQL_LIMITS.map((name) => `${name} = CAST(@seata_${name} AS UNSIGNED)`)}`

/**
 * The SQL that limits lock waits: for the transaction on PostgreSQL, and for the session on MySQL. A shorter limit of
 * the application stays.
 */
export function limitLockWaits(dialect: Dialect, ms: number): string {
  if (dialect === 'postgres') return `SELECT ${setLockTimeout(ms)}`
  const limit = (name: string) => `${name} = CAST(LEAST(@@${name}, ${Math.ceil(ms / 1000)}) AS UNSIGNED)`
  return `SET ${MYSQL_LIMITS.map((name) => `@seata_${name} = @@${name}, ${limit(name)}`)}`
}

/** `limitLockWaits` on PostgreSQL as an expression, which can be a part of another statement. */
export function setLockTimeout(ms: number): string {
  const current = "nullif(extract(epoch FROM current_setting('lock_timeout')::interval) * 1000, 0)"
  return `set_config('lock_timeout', least(${current}, ${ms})::int::text, true)`
}

export function codeOf(error: unknown): unknown {
  return (error as { code?: unknown } | undefined)?.code
}

export function isLockTimeout(error: unknown): boolean {
  return LOCK_TIMEOUTS.includes(codeOf(error))
}

/** Marks the message of a lock timeout, deadlock or serialization failure as a conflict. Returns the same error. */
export function explainConflict(error: unknown): unknown {
  if (!(error instanceof Error) || isConflict(error)) return error
  if (isLockTimeout(error)) error.message += `${MARK}. ${LIKELY_CAUSES}`
  else if (COLLISIONS.includes(codeOf(error))) error.message += MARK
  return error
}

/**
 * Whether `explainConflict` has marked this error, or the error of which it is a copy. The failed request may be
 * repeated.
 */
export function isConflict(error: object): boolean {
  const { code, message, originalCode = code, originalMessage = message } = error as Record<string, unknown>
  return [...LOCK_TIMEOUTS, ...COLLISIONS].includes(originalCode) && String(originalMessage).includes(MARK)
}
