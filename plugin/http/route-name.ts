// How the guards name a request. They rely on what the router has matched, never on the raw URL, which can be written
// in many ways.
import type { FastifyRequest } from 'fastify'
import { addressOf, pathAtNode } from './caller.ts'

/**
 * Returns the path as the route is defined, or the path at the node for a request that is forwarded to one.
 * @param prefix the prefix of our routes, as it was registered
 */
export function routeOf(request: FastifyRequest, prefix: string): string {
  return pathAtNode(request) ?? belowPrefix(request.routeOptions.url ?? '', prefix)
}

/** Removes the prefix from a route's URL. If the prefix ends with a slash, Fastify does not repeat that slash. */
export function belowPrefix(url: string, prefix: string): string {
  return url.slice(prefix.replace(/\/$/, '').length)
}

/** Describes a refused request for the audit log. */
export function refusedRequest(request: FastifyRequest, prefix: string, reason: string, from = addressOf(request)) {
  const { xid, name } = request.params as { xid?: string; name?: string }
  const action = `${request.method} ${routeOf(request, prefix)}`
  return { result: 'refused', action, subject: xid ?? name ?? '', who: '', from, reason } as const
}
