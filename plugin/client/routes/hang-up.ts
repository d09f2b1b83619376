// What it means for a route's transaction that its caller hangs up.
import type { FastifyReply } from 'fastify'
import { withReason } from '../common/reasons.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'

/**
 * For a route whose response is stored. Clears the request's flag `aborted`, because the proxy would drop the
 * upstream's answer to such a request. If the request has not arrived completely, the transaction rolls back instead.
 */
export function hideHangUp(reply: FastifyReply, transaction: ManagedTransaction): void {
  const { raw } = reply.request
  if (raw.aborted && !(raw.complete && Reflect.set(raw, 'aborted', false)))
    void transaction.rollback(closedEarly(reply))
}

export function closedEarly({ raw }: FastifyReply): Error {
  return withReason(new Error(raw.headersSent ? 'the route answered with an error' : 'the caller hung up'))
}
