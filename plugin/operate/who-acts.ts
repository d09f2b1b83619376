// Who changes the cluster and why, for people who read it later.
import type { FastifyRequest } from 'fastify'
import { actorOf } from '../../gateway/caller.ts'
import { MAX_REASON } from '../../tc-core/base/audit.ts'

/** Longer names of callers are cut off. */
const MAX_NAME = 100

/** The user, or how the caller names itself, or else its address. */
export function whoActs(request: FastifyRequest): string {
  const { by } = (request.body ?? {}) as { by?: unknown }
  const { 'x-forwarded-for': from } = request.headers
  return actorOf(request, typeof by === 'string' && by !== '' ? by : from?.toString()).slice(0, MAX_NAME)
}

/**
 * The reason that the caller gives; empty if none. Throws an error with the status 400 if it is no text or too long. A schema would also refuse
 * requests without a body.
 */
export function whyActs({ body, query }: FastifyRequest): string {
  // Seata's own route has its parameters in the query.
  const reason = (body as { reason?: unknown } | null)?.reason ?? (query as { reason?: unknown }).reason ?? ''
  // Characters are counted as the schemas of other routes count them.
  if (typeof reason === 'string' && [...reason].length <= MAX_REASON) return reason
  throw Object.assign(new Error(`reason must be a text of at most ${MAX_REASON} characters`), { statusCode: 400 })
}
