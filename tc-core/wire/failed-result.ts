// Creates failed results: an error of the error table as the result of the request's type, for the client's version.

import { type AnswerCode, ERRORS, errorMessage } from '../base/errors.ts'
import type { AnyMessage } from '../base/schema.ts'
import { exceptionOrdinal, GlobalStatus, ResultCode, statusFor } from './messages/codes.ts'
import { GlobalCommit, GlobalStatusResult, messages, RegisterTM } from './messages/index.ts'

/**
 * A failed result for a request of this type. Messages that are not requests have no result type; they get a failed
 * GlobalStatusResult, which every client can read. In the results of commit, rollback and status, Java's TM checks only
 * `globalStatus`, so that must be the real status, or say that it is unknown.
 */
export function failedResult(
  requestType: number,
  version: number,
  code: AnswerCode,
  details: readonly unknown[],
  globalStatus: number = unknownStatus(requestType)
): AnyMessage {
  const result = requestType > 0 ? messages.find(requestType + 1) : undefined
  const msg = errorMessage(code, ...details)
  const type = result && 'resultCode' in result.fields ? result.code : GlobalStatusResult.code
  return {
    type,
    resultCode: ResultCode.Failed,
    msg,
    transactionExceptionCode: exceptionOrdinal(ERRORS[code].exception, version),
    globalStatus: statusFor(globalStatus, version),
    identified: false,
    // Before v2, a failed registration has no `msg`. Java shows this field to its user instead.
    version: requestType >= RegisterTM.code ? msg : undefined
  } as AnyMessage
}

/**
 * A Java TM treats a failed commit as successful unless the status is Finished or a timeout status. Finished makes it
 * throw CommitHeuristic, which means that the outcome is unknown.
 */
function unknownStatus(requestType: number): number {
  return requestType === GlobalCommit.code ? GlobalStatus.Finished : GlobalStatus.UnKnown
}
