// What a route tells a caller that is in a transaction: whether it has left work, whether the transaction may commit,
// where its time went, and why it has refused.
import type { FastifyReply } from 'fastify'
import {
  BRANCHES_HEADER,
  HAS_WORKED_HEADER,
  NO_WORK_HEADER,
  OUTSIDE_WRITE_HEADER,
  REASON_HEADER,
  REPORT_HEADERS,
  ROLLBACK_ONLY_HEADER,
  WORK_HEADER,
  WRITERS_HEADER
} from '../outgoing/headers.ts'
import type { ManagedTransaction, Transactions } from '../transactions/transaction.ts'
import { msSinceArrival, offeredXid } from './incoming.ts'
import { onClose, removeHeader } from './response.ts'

/** For a request that has not joined its caller's transaction, or has left nothing there. */
export function reportNoWork(reply: FastifyReply): void {
  if (msSinceArrival(reply.request) !== undefined) reply.header(NO_WORK_HEADER, 'true')
}

/** For a route without a transaction. Its handler may get the XID in another way, and join by itself. */
export function reportNoWorkUntilJoin(reply: FastifyReply, transactions: Transactions): void {
  if (msSinceArrival(reply.request) === undefined) return
  reportNoWork(reply)
  onClose(
    reply,
    transactions.onJoin(String(offeredXid(reply.request)), () => removeHeader(reply, NO_WORK_HEADER))
  )
}

/**
 * @param error what the route has thrown, if anything
 * @param refusal a refusal is reported even if a hook has hidden it behind a successful status
 */
export function setReport(
  reply: FastifyReply,
  transaction: ManagedTransaction,
  error: unknown,
  refusal: Error | undefined
): void {
  // The reply may have the head of an upstream's answer, or of an earlier response.
  for (const name of [...REPORT_HEADERS, HAS_WORKED_HEADER, ROLLBACK_ONLY_HEADER])
    if (reply.hasHeader(name)) removeHeader(reply, name)
  if (transaction.isLauncher) return reportNoWork(reply)
  if (transaction.hasBranches) reply.header(HAS_WORKED_HEADER, 'true')
  else reportNoWork(reply)
  if (transaction.forbidsCommit) reply.header(ROLLBACK_ONLY_HEADER, 'true')
  if (transaction.hasOutsideWrite) reply.header(OUTSIDE_WRITE_HEADER, 'true')
  const writers = !transaction.isRollbackOnly && transaction.writers.forAnswer
  if (writers) reply.header(WRITERS_HEADER, writers)
  const ms = msSinceArrival(reply.request)
  if (ms === undefined) return
  const branches = transaction.foreignBranches.forAnswer
  if (branches) reply.header(BRANCHES_HEADER, branches)
  reply.header(WORK_HEADER, transaction.callLog.work(ms))
  const { statusCode } = reply
  if (statusCode < 400 && !refusal) return
  const reason = transaction.reasonFor(statusCode < 400 ? refusal : error, statusCode)
  reply.header(REASON_HEADER, encodeURIComponent(reason.toWellFormed()))
}
