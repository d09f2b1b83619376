// Which forwarded requests carry the XID: all of @fastify/http-proxy, and otherwise those to `propagateTo`.
import type { FastifyReply } from 'fastify'
import { hasCode } from '../common/errors.ts'
import type { ClientParts } from '../instance/client.ts'
import { xidHeaders } from '../outgoing/headers.ts'
import { isTemporary } from './busy.ts'
import { READ_METHODS } from './exemptions.ts'
import { Forwarding, type ForwardingRoute } from './forwarding.ts'
import { type Base, baseOf, passOn, reportError, rewrite, wrapFrom } from './reply-from.ts'
import { removeHeader, withStatus } from './response.ts'
import { UpstreamBody } from './upstream-body.ts'

/** The replies whose request was forwarded without the XID, and may have written something that no rollback undoes. */
const escaped = new WeakSet<FastifyReply>()

export function forwardInTransaction(route: ForwardingRoute, { transactions, outgoing }: ClientParts): void {
  const { reply, exchange, isProxy } = route
  const { transaction } = exchange
  wrapFrom(reply, (from, given, source = '/') => {
    if (isProxy) return new Forwarding(route, outgoing, given).start(from)
    const hasLeft = transaction.outcome === 'committed' || transactions.suspendedXids.includes(transaction.xid)
    if (hasLeft) return from(given)
    const base = baseOf(from)
    const sendTo = (upstream: Base) => {
      const options = { ...given, getUpstream: () => upstream }
      // With most transports, `base` wins over the result of `getUpstream`, so each of them can be the target.
      const targets = [upstream || source, base || []].flat()
      const unlisted = targets.map((url) => URL.parse(url)?.origin ?? '').find((origin) => !outgoing.isListed(origin))
      if (unlisted === undefined) return new Forwarding(route, outgoing, options).start(from)
      // This answer waits for the decision too, which an HTTP/2 stream would not survive.
      from({
        ...options,
        onResponse: (_request, _reply, answer) => passOn(reply, given, { ...answer, stream: new UpstreamBody(answer) })
      })
      outgoing.warnOfUnlisted(unlisted)
      if (!READ_METHODS.includes(reply.request.method)) escaped.add(reply)
    }
    const upstream = given.getUpstream ? given.getUpstream(reply.request, base) : base
    if (upstream instanceof Promise) upstream.then(sendTo).catch((error) => reportError(reply, given, error))
    else sendTo(upstream)
  })
}

/** For an `onError` hook. The status 503 would promise that nothing stands. */
export function forbidRetryIfEscaped(reply: FastifyReply, error: Error): void {
  if (!escaped.has(reply) || !(hasCode(error, 'SEATA_ROLLED_BACK') || isTemporary(error))) return
  if ((error as { statusCode?: number }).statusCode !== 503) return
  withStatus(error, 500)
  removeHeader(reply.code(500), 'retry-after')
}

/** Leaves the transaction to the caller and the upstream, as a plain proxy does. */
export function passXid(reply: FastifyReply, xid: string): void {
  wrapFrom(reply, (from, given) =>
    from({
      ...given,
      // A second attempt with the same XID would add the branches of both.
      retryDelay: () => null,
      rewriteRequestHeaders: (request, headers) => rewrite(request, headers, given, xidHeaders(xid))
    })
  )
}
