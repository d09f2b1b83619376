// Answers 503 with Retry-After if a request has failed only because a row or pool was taken, or no coordinator answered.

import type { FastifyReply } from 'fastify'
import { WRAPPED } from '../common/reasons.ts'
import { isConflict } from '../databases/lock-waits.ts'
import { followsOutsideWrite } from '../transactions/transaction-manager.ts'
import { removeHeader, withStatus } from './response.ts'

const TEMPORARY: readonly unknown[] = ['SEATA_LOCK_CONFLICT', 'SEATA_POOL_FULL', 'SEATA_UNAVAILABLE']
const REFUSALS: readonly unknown[] = ['SEATA_STATEMENT_UNSUPPORTED', 'SEATA_LOCAL_TRANSACTION_LOST']
/**
 * SQLSTATE of lost connections, standbys, timeouts, conflicts, exhausted resources, and MySQL's unclassified errors.
 */
const TRANSIENT_STATE = /^(08|25006|25P0[34]|40|5[3578]|70|HY|XA)/

/** For an `onError` hook. A status that the application has chosen stays. */
export function markIfBusy(reply: FastifyReply, error: Error & { statusCode?: number }): void {
  if (
    !isTemporary(error) ||
    followsOutsideWrite(error) ||
    !Object.isExtensible(error) ||
    (error.statusCode ?? 503) !== 503
  )
    return
  withStatus(error, 503)
  inviteRetry(reply)
}

/** Lets the error handler see the status that will leave, so that its body agrees with it. */
export function withdrawInvitation(reply: FastifyReply, error: unknown): void {
  if (!(error instanceof Error) || Reflect.get(error, 'statusCode') !== 503 || !Object.isExtensible(error)) return
  withStatus(error, 500)
  removeHeader(reply.code(500), 'retry-after')
}

export function inviteRetry(reply: FastifyReply): void {
  if (!reply.hasHeader('retry-after')) reply.header('retry-after', '1')
}

/**
 * Whether the error, or one that it wraps, is a lock conflict, a full pool or an unreachable coordinator. The limit
 * on the depth ends cycles.
 */
export function isTemporary(error: unknown, depth = 5): boolean {
  if (typeof error !== 'object' || error === null || depth < 0) return false
  const { code, outcome } = error as { code?: unknown; outcome?: unknown }
  // The work may have been committed, or is stuck.
  if (outcome !== undefined && code !== 'SEATA_ROLLED_BACK') return false
  return (
    TEMPORARY.includes(code) ||
    isConflict(error) ||
    WRAPPED.some((name) => isTemporary(Reflect.get(error, name), depth - 1))
  )
}

/** Whether the same request would fail again. The innermost error counts, which may be that of a broken connection. */
export function isPermanent(error: unknown, depth = 6): boolean {
  if (typeof error !== 'object' || error === null || depth < 0 || isTemporary(error)) return false
  const { code, severity, sqlState = severity && code } = error as Record<string, unknown>
  if (sqlState) return !TRANSIENT_STATE.test(String(sqlState))
  const causes = WRAPPED.flatMap((name) => Reflect.get(error, name) ?? [])
  return causes.length > 0 ? causes.some((cause) => isPermanent(cause, depth - 1)) : REFUSALS.includes(code)
}
