// A read on a second connection. As on a plain pool, it does not see what an open local transaction has written.
import type { Pools } from '../databases/databases.ts'
import { codeOf, isLockTimeout, limitLockWaits } from '../databases/lock-waits.ts'
import type { Effects } from '../databases/sql/effects.ts'
import type { Sql } from '../databases/sql/sql.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'
import type { Send } from '../wrapping/mode.ts'
import type { Engine, Link } from './engine.ts'

/** Returned in place of a result: the statement has done nothing, and must wait for the request's own connection. */
export const NEEDS_BRANCH = Symbol('needs the branch')

/**
 * Limits the read's wait for a lock. The branch itself may have locked the table, and keeps that lock until the
 * decision.
 */
const LOCK_WAIT_MS = 1_000
/**
 * The errors of a read that writes after all, or names a table, column or function that the local transaction may have
 * created.
 */
const BRANCH_CODES: readonly unknown[] = ['25006', '42P01', '42703', '42883']
const SESSION_CALLS = /^((next|set|curr|last)val|last_insert_id|row_count|found_rows|pg_notify)$/

/** Whether the statement only queries tables, and neither uses nor leaves anything in its session. */
export function isSelfContained(sql: Sql, { onlyReads, reads, calls }: Effects): boolean {
  if (!onlyReads || reads.size === 0 || sql.statements.length > 1) return false
  if ([...calls].some((name) => SESSION_CALLS.test(name))) return false
  return sql.has(/^[\s(]*(select|with|table)\b/i) && !sql.has(/\b(into|sql_calc_found_rows)\b/i)
}

/**
 * Whether the statement selects one row by its primary key. Functions and groups are ruled out, because an aggregate
 * has a result even without a row.
 */
export function isLookUpByKey(sql: Sql, { reads, findRow }: Effects): boolean {
  const isSimple = sql.has(/^[^(]*\bwhere\b/i) && !sql.has(/\b(group|having|window)\b|\border\b.*\(/is)
  return isSimple && reads.size === 1 && findRow?.() !== undefined
}

/** @param result a result of `pg`, or the rows and fields of `mysql2` */
export function hasRow(result: unknown): boolean {
  const rows = Array.isArray(result) ? result[0] : (result as { rows?: unknown }).rows
  return Array.isArray(rows) && rows.length > 0
}

export function readAside(
  { pools: { app, readers }, engine }: { readonly pools: Pools; readonly engine: Engine },
  transaction: ManagedTransaction,
  send: Send
): Promise<unknown> {
  return (app.isExhausted ? readers : app).withConnection(async ({ client, destroy }) => {
    transaction.assertOpen()
    const link = engine.link(client as object)
    const read = () => send(undefined, link.connection)
    const aborted = Promise.withResolvers<never>()
    const stopListening = transaction.onAbort((reason) => {
      destroy()
      aborted.reject(reason)
    })
    // MySQL needs no guard, because a branch there can neither lock tables nor define anything.
    const reading = engine.dialect === 'mysql' ? read() : readGuarded(link, read, destroy)
    return Promise.race([reading, aborted.promise]).finally(stopListening)
  })
}

async function readGuarded(link: Link, read: Send, destroy: () => void): Promise<unknown> {
  try {
    await link.send('BEGIN READ ONLY', limitLockWaits('postgres', LOCK_WAIT_MS))
    return await read()
  } catch (error) {
    if (isLockTimeout(error) || BRANCH_CODES.includes(codeOf(error))) return NEEDS_BRANCH
    throw error
  } finally {
    await link.send('ROLLBACK').catch(destroy)
  }
}
