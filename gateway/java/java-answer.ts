// Reads a Java server's answers, and converts them for a client: the numbers of exceptions and statuses depend on the
// releases of both.
import { Reader, Writer } from '../../tc-core/base/bytes.ts'
import type { LinkRequest } from '../../tc-core/link/contract.ts'
import {
  answerToCommit,
  exceptionName,
  exceptionOrdinal,
  GlobalStatus,
  ResultCode,
  statusFor
} from '../../tc-core/wire/messages/codes.ts'
import { GlobalCommitResult, readBody, writeBody } from '../../tc-core/wire/messages/index.ts'
import { SERVER_DIALECT } from '../../tc-core/wire/transport.ts'

const scratch = new Writer(1024)

/** A result of any type, as far as it matters here. */
export interface AnyResult {
  readonly type: number
  readonly resultCode: number
  readonly transactionExceptionCode: number
  readonly globalStatus?: number
  readonly xid?: string
  readonly branchId?: bigint
}

export function readResult(body: Buffer): AnyResult {
  return readBody(new Reader(body), SERVER_DIALECT) as unknown as AnyResult
}

export function succeeded(body: Buffer): boolean {
  return body[2] === ResultCode.Success
}

/** Whether a server refused a request because another one leads. */
export function isNotLeader(result: AnyResult, serverVersion: number): boolean {
  return (
    result.resultCode === ResultCode.Failed &&
    exceptionName(result.transactionExceptionCode, serverVersion) === 'NotRaftLeader'
  )
}

/**
 * Returns the body for the client of the request; valid until the next call.
 * @param body the result as the server sent it
 */
export function answerFor(
  { client, dialect }: Pick<LinkRequest, 'client' | 'dialect'>,
  result: AnyResult,
  body: Buffer,
  serverVersion: number
): Buffer {
  const { type, transactionExceptionCode } = result
  const globalStatus = type === GlobalCommitResult.code ? statusOfCommit(result) : result.globalStatus
  // Successful results are the same for all clients, except for the newest statuses.
  if (succeeded(body) && (globalStatus ?? 0) <= GlobalStatus.Finished) return body
  scratch.pos = 0
  const converted = {
    ...result,
    transactionExceptionCode: exceptionOrdinal(exceptionName(transactionExceptionCode, serverVersion), client.version),
    ...(globalStatus !== undefined && { globalStatus: statusFor(globalStatus, client.version) })
  }
  writeBody(scratch, converted, dialect)
  return scratch.written
}

/**
 * In the result of a commit, Java's TM looks only at the status, and takes Begin and Committing for a success. But the
 * server also sends these with a failure when it has not found out the status, and may then roll back after the
 * timeout.
 */
function statusOfCommit({ resultCode, globalStatus = GlobalStatus.UnKnown }: AnyResult): number {
  const isUnknown = resultCode === ResultCode.Failed && globalStatus <= GlobalStatus.Committing
  return isUnknown ? GlobalStatus.Finished : answerToCommit(globalStatus)
}

/** The status for a commit that came after the timeout, from the result of a request for the real status. */
export function statusAfterTimeout({ resultCode, globalStatus = GlobalStatus.UnKnown }: AnyResult): number {
  if (resultCode === ResultCode.Failed || globalStatus === GlobalStatus.UnKnown) return GlobalStatus.Finished
  if (globalStatus === GlobalStatus.Begin) return GlobalStatus.TimeoutRollbacking
  return globalStatus === GlobalStatus.AsyncCommitting ? GlobalStatus.Committed : answerToCommit(globalStatus)
}
