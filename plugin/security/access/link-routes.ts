// The routes behind `fastify-seata console`. The command exchanges its key or token for a ticket, and puts that into a
// link. The console then exchanges the ticket for a login with the same role.
import type { FastifyInstance } from 'fastify'
import { withBody } from '../../http/body.ts'
import { addressOf } from '../../http/caller.ts'
import { needs } from '../../http/route-options.ts'
import { basePathOf, setSession } from './cookies.ts'
import type { LoginOptions } from './login-options.ts'

/** How long a link works (ms). That is long enough to copy it to another machine, and soon over if it is left lying. */
const TICKET_MS = 600_000

const bodyWith = (field: string, maxLength: number) =>
  withBody({ schema: { type: 'object', required: [field], properties: { [field]: { type: 'string', maxLength } } } })

export function linkRoutes(app: FastifyInstance, { identities, audit, needsKey }: LoginOptions): void {
  const { sessions } = identities
  const ask = { ...needs('viewer'), ...bodyWith('by', 200), onRequest: needsKey }
  app.post<{ Body: { by: string } }>('/api/v1/auth/tickets', ask, async (request, reply) => {
    const claims = identities.claimsForLink(request, request.body.by)
    reply.header('cache-control', 'no-store')
    // A caller who is admitted in another way needs no ticket, or must not prolong a login with one.
    return { ticket: claims && (await sessions.issue('ticket', claims, TICKET_MS)) }
  })
  const use = { ...needs('nobody'), ...bodyWith('ticket', 4_000), onRequest: needsKey }
  app.post<{ Body: { ticket: string } }>('/api/v1/auth/link', use, async (request, reply) => {
    const claims = await sessions.read('ticket', request.body.ticket)
    const caller = claims && identities.ofClaims(claims)
    const [who, reason] = caller ? [caller.name, ''] : ['', 'the link is wrong, or has expired']
    audit.record({
      result: caller ? 'done' : 'refused',
      action: 'login',
      subject: who,
      who,
      from: addressOf(request),
      reason
    })
    if (!caller) return reply.code(401).send({ error: reason })
    setSession(reply, await sessions.issue('session', claims), basePathOf(request))
    return caller
  })
}
