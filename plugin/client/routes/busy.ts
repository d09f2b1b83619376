// Answers 503 with Retry-After if a request has failed only because a row was taken, or no coordinator answered.

import type { FastifyReply } from 'fastify'
import { isConflict } from '../databases/lock-waits.ts'
import { withStatus } from './response.ts'

const TEMPORARY: readonly unknown[] = ['SEATA_LOCK_CONFLICT', 'SEATA_UNAVAILABLE']
/** Where ORMs keep the error of the driver. */
const WRAPPED = ['cause', 'driverError', 'original', 'originalError', 'nativeError', 'meta', 'driverAdapterError']

/** For an `onError` hook. A status that the application has chosen stays. */
export function markIfBusy(reply: FastifyReply, error: Error & { statusCode?: number }): void {
  if (!isTemporary(error) || !Object.isExtensible(error) || (error.statusCode ?? 503) !== 503) return
  withStatus(error, 503)
  inviteRetry(reply)
}

export function inviteRetry(reply: FastifyReply): void {
  if (!reply.hasHeader('retry-after')) reply.header('retry-after', '1')
}

/** The limit on the depth ends cycles. */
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
