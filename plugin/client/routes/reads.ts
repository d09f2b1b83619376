// A caller inside a transaction may send a read, such as a GET, to a route that does not join. But the HTTP method does
// not prove that the handler only reads, and a write would outlast the caller's rollback. So the handler's writes are
// refused.
import type { FastifyReply, HookHandlerDoneFunction } from 'fastify'
import { withWriteBan } from '../common/write-ban.ts'
import { hasOffer, isFromTrustedTransaction, refuseWriteOfRead, type Trust } from './incoming.ts'
import { beforeFirstSend } from './patched-reply.ts'

/**
 * For the last `preHandler` hook. An outsider's header must switch off no write, such as an audit row whose error the
 * handler ignores. So only a trusted caller gets the ban.
 */
export function guardRead(reply: FastifyReply, trust: Trust | undefined, next: HookHandlerDoneFunction): void {
  if (!hasOffer(reply.request)) return next()
  const run = (isTrusted: boolean) => (isTrusted ? banWrites(reply, next) : next())
  // `trust` may rely on a login that a public route does not check.
  isFromTrustedTransaction(reply.request, trust).then(run, () => next())
}

function banWrites(reply: FastifyReply, handler: () => void): void {
  let isAnswered = false
  let refusal: Error | undefined
  // The ban ends with the handler's answer, because the hooks that follow are no part of its work. If the handler has
  // caught the refusal, its write is lost nevertheless. The refusal then replaces its answer, because a caller in Java
  // sees only the status.
  beforeFirstSend(reply, (payload) => {
    isAnswered = true
    return refusal ?? payload
  })
  const refuse = () => (refusal ??= refuseWriteOfRead(reply))
  withWriteBan({ isForCaller: true, isInForce: () => !isAnswered, refuse }, handler)
}
