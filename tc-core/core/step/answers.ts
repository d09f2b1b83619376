// Builds the results of requests: success, and errors in the form that the client's version understands.

import type { AnswerCode } from '../../base/errors.ts'
import type { AnyMessage } from '../../base/schema.ts'
import type { Client } from '../../link/contract.ts'
import { failedResult } from '../../wire/failed-result.ts'
import { ResultCode, statusFor } from '../../wire/messages/codes.ts'
import { GlobalBeginResult } from '../../wire/messages/index.ts'

/**
 * Not a message. Tells the gateway to send the request again: the fragment takes no new transactions, or its node has
 * to read a newer layout.
 */
export const NOT_NOW = Object.freeze({ type: 0 })

/** A successful result. Its type is the request's plus one. */
export function success(request: AnyMessage, fields: Record<string, unknown>): AnyMessage {
  return { type: request.type + 1, resultCode: ResultCode.Success, ...fields } as AnyMessage
}

/** The result of a begin. */
export function begun(xid: string): AnyMessage {
  return { type: GlobalBeginResult.code, resultCode: ResultCode.Success, xid } as AnyMessage
}

/** A result that carries a global status. */
export function status(request: AnyMessage, client: Pick<Client, 'version'>, globalStatus: number): AnyMessage {
  const known = statusFor(globalStatus, client.version)
  return { type: request.type + 1, resultCode: ResultCode.Success, globalStatus: known } as AnyMessage
}

/** A failed result. failedResult explains the default of `globalStatus`. */
export function failure(
  request: AnyMessage,
  client: Pick<Client, 'version'>,
  code: AnswerCode,
  details: readonly unknown[],
  globalStatus?: number
): AnyMessage {
  return failedResult(request.type, client.version, code, details, globalStatus)
}

/** The error for a locked row. It tells clients that must not wait for a transaction that rolls back. */
export function conflictCode(rollbacking: boolean, applicationData: string): AnswerCode {
  return rollbacking && !isAutoCommit(applicationData) ? 'SEATA_LOCK_CONFLICT_FAIL_FAST' : 'SEATA_LOCK_CONFLICT'
}

/**
 * Seata's rule: true unless the JSON has `"autoCommit": false`. In that case the RM's local transaction holds rows and
 * must not wait.
 */
function isAutoCommit(applicationData: string): boolean {
  if (!applicationData.includes('autoCommit')) return true
  try {
    return (JSON.parse(applicationData) as { autoCommit?: unknown } | null)?.autoCommit !== false
  } catch {
    return true
  }
}
