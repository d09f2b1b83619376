// Which forwarded requests carry the XID: all of @fastify/http-proxy, and otherwise those to `propagateTo`.
import type { FastifyReply } from 'fastify'
import { SeataError } from '../common/errors.ts'
import type { ClientParts } from '../instance/client.ts'
import { checkWithheld } from '../outgoing/call.ts'
import { ROLLBACK_ONLY_HEADER, WITHHELD_HEADER, WRITERS_HEADER, xidHeaders, xidsIn } from '../outgoing/headers.ts'
import { type CallerPlace, type Plan, planCall } from '../outgoing/plan.ts'
import { UPSTREAM } from '../transactions/call-log.ts'
import { Forwarding, type ForwardingRoute } from './forwarding.ts'
import { writersOf } from './incoming.ts'
import { patchFrom } from './patched-reply.ts'
import { type Base, baseOf, type From, type FromOptions, methodOf, passOn, reportError, rewrite } from './reply-from.ts'
import { removeHeader, withStatus } from './response.ts'
import { UpstreamBody } from './upstream-body.ts'

export function forwardInTransaction(route: ForwardingRoute, { transactions, outgoing }: ClientParts): void {
  const { reply, exchange, isProxy } = route
  const { transaction } = exchange

  function send(from: From, given: FromOptions, unlisted?: string): void {
    // The caller may have been told that all work is rolled back. Throwing would crash a handler that forwards in a
    // callback.
    if (exchange.isGivenUp) return
    const place = placeOf(route, transactions.place().isInPhaseOne)
    const needsXid = isProxy || !transaction.isLauncher
    const call = {
      method: methodOf(reply, given),
      isListed: unlisted === undefined,
      canWait: false,
      isForwarded: true,
      needsXid
    }
    // The app's own hook may add an XID, which shows only while the request is made.
    const planWith = (xids: readonly unknown[]) => outgoing.plan({ ...call, xids }, place)
    const { kind } = planCall(place, { ...call, xids: [] })
    if (kind === 'join') return new Forwarding(route, outgoing, given).start(from)
    if (kind === 'refuse' && place.kind === 'afterFailure') return refuseFallback(route)
    if (kind === 'refuse') throw transaction.refuseLateWork()
    const start = () => sendWithoutXid(route, from, given, planWith, () => outgoing.warnOfUnlisted(unlisted!))
    if (place.kind === 'afterFailure') transactions.outside(start)
    else start()
  }

  patchFrom(reply, (from, given, source = '/') => {
    if (isProxy) return send(from, given)
    const hasLeft = transaction.outcome === 'committed' || transactions.place().hasSuspended(transaction.xid)
    if (hasLeft) return from(given)
    const base = baseOf(from)
    const sendTo = (upstream: Base) => {
      // With most transports, `base` wins over the result of `getUpstream`, so each of them can be the target.
      const targets = [upstream || source, base || []].flat()
      const unlisted = targets.map((url) => URL.parse(url)?.origin ?? '').find((origin) => !outgoing.isListed(origin))
      send(from, { ...given, getUpstream: () => upstream }, unlisted)
    }
    const upstream = given.getUpstream ? given.getUpstream(reply.request, base) : base
    if (upstream instanceof Promise) upstream.then(sendTo).catch((error) => reportError(reply, given, error))
    else sendTo(upstream)
  })
}

/**
 * A callback may forward from any context, so the route tells the place. A request after a failure or after the
 * decision, such as the fallback of an error handler, gets no XID. With the XID, its work would be rolled back.
 */
function placeOf({ exchange, isProxy }: ForwardingRoute, isInPhaseOne: boolean): CallerPlace {
  const { transaction, failure } = exchange
  if (failure || (!isProxy && transaction.outcome)) return { kind: 'afterFailure', transaction, isInPhaseOne }
  return { kind: transaction.isEnded ? 'ended' : 'working', transaction, isInPhaseOne }
}

function sendWithoutXid(
  { reply, exchange }: ForwardingRoute,
  from: From,
  given: FromOptions,
  planWith: (xids: readonly unknown[]) => Plan,
  onWithheld: () => void
): void {
  let isWithheld = false
  from({
    ...given,
    rewriteRequestHeaders(request, headers) {
      const sent = given.rewriteRequestHeaders?.(request, headers) ?? headers
      isWithheld = planWith(xidsIn(Object.entries(sent))).kind === 'withhold'
      if (isWithheld) onWithheld()
      return isWithheld ? { ...sent, [WITHHELD_HEADER]: 'true' } : sent
    },
    onResponse(_request, _reply, answer) {
      if (isWithheld) checkWithheld(exchange.transaction, UPSTREAM, answer.headers[ROLLBACK_ONLY_HEADER])
      // This answer waits for the decision too, and a bare HTTP/2 stream would not survive that wait.
      return passOn(reply, given, { ...answer, stream: new UpstreamBody(answer) })
    }
  })
}

/**
 * The backend of a proxy relies on the XID, and so does the caller of a joined route. So no write leaves without it.
 */
function refuseFallback({ reply, exchange }: ForwardingRoute): void {
  const { xid } = exchange.transaction
  const message = `${xid} has failed, so no further write is forwarded`
  // The reply may have the head of the first answer.
  removeHeader(reply.code(502), 'content-encoding')
  reply.send(withStatus(new SeataError('SEATA_CALL_FAILED', message, { xid, cause: exchange.failure?.cause }), 502))
}

/** Leaves the transaction to the caller and the upstream, as a plain proxy does. */
export function passXid(reply: FastifyReply, xid: string): void {
  const writers = writersOf(reply.request) as string | undefined
  const added = { ...xidHeaders(xid), ...(writers && { [WRITERS_HEADER]: writers }) }
  patchFrom(reply, (from, given) =>
    from({
      ...given,
      // A second attempt with the same XID would add the branches of both.
      retryDelay: () => null,
      rewriteRequestHeaders: (request, headers) => rewrite(request, headers, given, added)
    })
  )
}
