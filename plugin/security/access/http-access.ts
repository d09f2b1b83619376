// Asks for a login on all HTTP routes of this process, and refuses what the role of the caller does not allow.

import { finished } from 'node:stream'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { Audit } from '../../../tc-core/base/audit.ts'
import { backgroundClock, every } from '../../../tc-core/base/runtime.ts'
import { type Caller, PAGE_HEADER, ROLES, SERVICE, setCaller } from '../../http/caller.ts'
import { refusedRequest, routeOf } from '../../http/route-name.ts'
import { type Need, needOf, type Openable } from '../../http/route-options.ts'
import { Identities, type Identity } from './identity.ts'
import { loginRoutes } from './login-routes.ts'
import type { HttpRules } from './schema.ts'

/** How often the login of an event stream's reader is checked again (ms). */
const RECHECK_MS = 5_000

export interface HttpAccessOptions {
  readonly rules: () => HttpRules
  /** The cluster keys that are accepted. */
  readonly keys: readonly string[]
  readonly cluster: string
  readonly audit: Audit
}

interface Refusal {
  readonly status: 401 | 403
  readonly error: string
}

/**
 * The routes that are open unless the access file says otherwise. Without this, a load balancer would find no healthy
 * process.
 */
const OPEN: readonly Openable[] = ['health']

const UNKNOWN: Refusal = { status: 401, error: 'this needs a login or a token' }

export class HttpAccess {
  readonly #options: HttpAccessOptions
  readonly #identities: Identities

  constructor(options: HttpAccessOptions) {
    this.#options = options
    this.#identities = new Identities(options.rules, options.keys, options.cluster)
  }

  guard(scope: FastifyInstance): void {
    scope.addHook('onRequest', (request, reply) => this.#check(request, reply, scope.prefix))
  }

  readonly routes = (scope: FastifyInstance) => loginRoutes(scope, { ...this.#options, identities: this.#identities })

  async #check(request: FastifyRequest, reply: FastifyReply, prefix: string): Promise<FastifyReply | undefined> {
    const { rules, audit } = this.#options
    const need = needOf(request)
    const identify = () => this.#identities.find(request)
    const caller = await identify()
    const refusal = refusalOf(request, need, caller, rules())
    if (!refusal) {
      if (caller) setCaller(request, caller)
      if (caller && routeOf(request, prefix) === '/api/v1/stream') this.#watch(reply, caller, identify)
      return undefined
    }
    const { status, error } = refusal
    audit.record({ ...refusedRequest(request, prefix, error), who: caller?.name ?? '' })
    reply.code(status).header('cache-control', 'no-store')
    if (status === 401) reply.header('www-authenticate', 'Bearer')
    return reply.send({ error, ...(status === 401 && { login: waysIn(rules()) }) })
  }

  /** Ends an event stream, which may last for hours, when its reader's login ends or its role changes. */
  #watch(reply: FastifyReply, { name, role }: Caller, identify: () => Promise<Identity | null>): void {
    // A request that was signed with the key is not checked again: its signature expires after a minute, but the key
    // stays valid.
    if (name === '') return
    const stop = every(backgroundClock, RECHECK_MS, async () => {
      if ((await identify())?.role !== role) reply.raw.destroy()
    })
    // The caller may have left while the login was checked.
    finished(reply.raw, stop)
  }
}

function refusalOf(request: FastifyRequest, need: Need, caller: Identity | null, rules: HttpRules): Refusal | null {
  const { open = OPEN } = rules
  if (need === 'nobody' || open.some((one) => one === need)) return null
  if (!caller) return UNKNOWN
  const role = need === SERVICE ? need : (ROLES.find((one) => one === need) ?? 'viewer')
  if (!includesRole(caller.role, role))
    return { status: 403, error: `this needs the role ${role}, and ${caller.name} is ${caller.role}` }
  const isRead = request.method === 'GET' || request.method === 'HEAD'
  if (caller.isCookie && !isRead && request.headers[PAGE_HEADER] === undefined)
    return {
      status: 403,
      error: `a login with a cookie is only for the pages: send a token, or the header ${PAGE_HEADER}`
    }
  return null
}

function includesRole(own: Caller['role'], needed: Caller['role']): boolean {
  return own === SERVICE || needed === SERVICE ? own === needed : ROLES.indexOf(own) >= ROLES.indexOf(needed)
}

/** How people can log in. */
function waysIn({ users = [], oidc }: HttpRules): readonly ('password' | 'oidc')[] {
  return [...(users.length > 0 || !oidc ? (['password'] as const) : []), ...(oidc ? (['oidc'] as const) : [])]
}
