// What a route that has joined a transaction tells its caller: where its time went, and why it has refused.
import type { FastifyReply } from 'fastify'
import { REASON_HEADER, REPORT_HEADERS, WORK_HEADER } from '../outgoing/headers.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'
import { msSinceArrival } from './incoming.ts'
import { removeHeader } from './response.ts'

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
  // The reply may have the head of an upstream's answer.
  if (reply.hasHeader(WORK_HEADER)) for (const name of REPORT_HEADERS) removeHeader(reply, name)
  const ms = transaction.isLauncher ? undefined : msSinceArrival(reply.request)
  if (ms === undefined) return
  reply.header(WORK_HEADER, transaction.callLog.work(ms))
  const { statusCode } = reply
  if (statusCode < 400 && !refusal) return
  const reason = transaction.reasonFor(statusCode < 400 ? refusal : error, statusCode)
  reply.header(REASON_HEADER, encodeURIComponent(reason.toWellFormed()))
}
