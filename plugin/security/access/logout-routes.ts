// The route with which a browser logs out, and the one with which processes pass logouts on.
import type { FastifyInstance } from 'fastify'
import { failed } from '../../../tc-core/base/audit.ts'
import { WITHOUT_BODY, withBody } from '../../http/body.ts'
import { addressOf } from '../../http/caller.ts'
import { needs } from '../../http/route-options.ts'
import { basePathOf, cookieName, cookiesOf, SESSION_COOKIE, setCookie } from './cookies.ts'
import { type Logouts, MAX_LOGOUTS } from './ended-logins.ts'
import type { LoginOptions } from './login-options.ts'
import { loginIdOf } from './sessions.ts'
import { LOGOUTS_PATH, type Missed } from './shared-logouts.ts'

const ENTRY = {
  type: 'array',
  minItems: 2,
  additionalItems: false,
  items: [{ type: 'string', maxLength: 33 }, { type: 'integer' }]
} as const
const LIST_BODY = {
  type: 'object',
  required: ['logouts'],
  properties: { logouts: { type: 'array', maxItems: MAX_LOGOUTS, items: ENTRY } }
} as const

export function logoutRoutes(app: FastifyInstance, { identities, logouts, audit, needsKey }: LoginOptions): void {
  const options = { ...needs('nobody'), ...WITHOUT_BODY, onRequest: needsKey }
  app.delete('/api/v1/auth/session', options, async (request, reply) => {
    const path = basePathOf(request)
    setCookie(reply, { name: cookieName(request, SESSION_COOKIE), value: '' }, path, 0)
    const ended: Logouts[number][] = []
    let who = ''
    // The browser may also have cookies of this cluster's other gateways on the same host.
    for (const { name, value } of cookiesOf(request, SESSION_COOKIE)) {
      const claims = await identities.sessions.read('session', value)
      if (!claims) continue
      setCookie(reply, { name, value: '' }, path, 0)
      ended.push([loginIdOf(value, claims), Number(claims.exp)])
      who = String(claims.sub)
    }
    if (ended.length === 0) return {}
    const missed = await logouts.end(ended)
    const trouble = troubleOf(missed)
    const outcome = trouble === null ? ({ result: 'done', reason: '' } as const) : failed(trouble)
    audit.record({ ...outcome, action: 'logout', subject: who, who, from: addressOf(request) })
    if (trouble === null) return {}
    request.log.warn(missed, 'a logout could not be passed on')
    return { missed }
  })
  // Gateways without a store call this every few seconds, which an app would log.
  const quiet = app.log.level === 'info' && { logLevel: 'warn' as const }
  const passOn = { ...needs('admin'), ...withBody({ schema: LIST_BODY }), ...quiet }
  app.post<{ Body: { logouts: Logouts } }>(LOGOUTS_PATH, passOn, ({ body }) => logouts.take(body.logouts))
}

function troubleOf({ processes, store }: Missed): string | null {
  const places = [...(store ? ['the store'] : []), ...processes]
  return places.length === 0 ? null : `it has not reached ${places.join(', ')}`
}
