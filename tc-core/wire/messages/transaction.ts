// The messages of TMs: begin, commit, rollback, status, report, and their results.
import { i8, i32, msg, str16, text16, u8, when } from '../../base/fields.ts'
import { schema } from '../../base/schema.ts'

type Result = { resultCode?: unknown }
const failed = (m: Result): boolean => (m.resultCode ?? 0) === 0

/** The first fields of every transaction result. `msg` is present only if resultCode is 0 (Failed). */
export const transactionResult = {
  resultCode: u8,
  msg: when(failed, str16),
  transactionExceptionCode: u8
}

/** Like `transactionResult`, for the four results in which seata-go writes `msg` with a one-byte length. */
export const shortResult = { ...transactionResult, msg: when(failed, msg) }

const globalEnd = { xid: text16, extraData: text16 }
const globalEndResult = { ...transactionResult, globalStatus: u8 }

export const GlobalBegin = schema(1, 'GlobalBegin', { timeout: i32, transactionName: str16 })
export const GlobalBeginResult = schema(2, 'GlobalBeginResult', {
  ...transactionResult,
  xid: text16,
  extraData: text16
})
export const GlobalCommit = schema(7, 'GlobalCommit', globalEnd)
export const GlobalCommitResult = schema(8, 'GlobalCommitResult', globalEndResult)
export const GlobalRollback = schema(9, 'GlobalRollback', globalEnd)
export const GlobalRollbackResult = schema(10, 'GlobalRollbackResult', globalEndResult)
export const GlobalStatus = schema(15, 'GlobalStatus', globalEnd)
export const GlobalStatusResult = schema(16, 'GlobalStatusResult', globalEndResult)
/** `globalStatus` -1: not given. */
export const GlobalReport = schema(17, 'GlobalReport', { ...globalEnd, globalStatus: i8 })
export const GlobalReportResult = schema(18, 'GlobalReportResult', globalEndResult)
