// Responses that pass no hook: writes to `reply.raw`, and a hijacked reply. They cannot wait for the decision.
import type { FastifyReply } from 'fastify'
import { SeataError } from '../common/errors.ts'
import { ROLLBACK_ONLY_HEADER } from '../outgoing/headers.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'
import type { RouteDecision } from './decision.ts'
import { refusalWith } from './own-answer.ts'
import { trueStatus } from './statuses.ts'

/** Returns the status that may leave. */
export function correctRaw(reply: FastifyReply, decision: RouteDecision, status: number): number {
  const { transaction } = decision
  if (!transaction.isLauncher && status >= 400) {
    void transaction.rollback(refusalWith(status))
    void decision.giveUpIfFailed(status)
    if (transaction.forbidsCommit) reply.raw.setHeader(ROLLBACK_ONLY_HEADER, 'true')
  }
  return trueStatus(status, decision)
}

export function refuseRawWrite(reply: FastifyReply, transaction: ManagedTransaction): SeataError {
  const error = notCommitted('a write to reply.raw', transaction)
  reply.log.error({ err: error }, error.message)
  void transaction.rollback(error)
  return error
}

export function checkHijack(transaction: ManagedTransaction): void {
  if (transaction.outcome !== 'committed') throw notCommitted('reply.hijack()', transaction)
}

function notCommitted(action: string, { xid }: ManagedTransaction): SeataError {
  const message = `${action} would answer before ${xid} is committed: await request.transaction.commit() first`
  return new SeataError('SEATA_NOT_COMMITTED', message, { xid })
}
