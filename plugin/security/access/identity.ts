// Finds out who sends a request: by a key, a token, or a login.

import type { FastifyRequest } from 'fastify'
import { RateLimited } from '../../../tc-core/base/logger.ts'
import { type Caller, signedCaller } from '../../http/caller.ts'
import { cookiesOf, SESSION_COOKIE } from './cookies.ts'
import { type Claims, unverified } from './jwt.ts'
import type { Keys } from './keys.ts'
import { namingServerUser } from './naming-server-token.ts'
import { Provider, roleOf } from './oidc.ts'
import { type HttpRules, type Oidc, sameText, type User } from './schema.ts'
import { loginIdOf, Sessions } from './sessions.ts'
import type { SharedLogouts } from './shared-logouts.ts'
import { findToken, TOKEN_PREFIX } from './tokens.ts'

export interface Identity extends Caller {
  /** The login came from a cookie, which browsers also send with requests from other sites. */
  readonly isCookie?: true
  /** The request is signed with a key. */
  readonly isSigned?: true
}

/** The request has a credential that this process cannot judge before it has read the store. */
export const UNSURE = 'unsure'
type Found<Who> = Who | typeof UNSURE | null

type KeyRing = Pick<Keys, 'accepted' | 'areComplete'>

export class Identities {
  readonly #rules: () => HttpRules
  readonly #keys: KeyRing
  readonly #logouts: SharedLogouts
  readonly sessions: Sessions
  /** Rate-limited, because anonymous callers can cause these log lines. */
  readonly #refusalLog = new RateLimited()
  #provider: { readonly of: Oidc; readonly provider: Provider } | undefined

  constructor(rules: () => HttpRules, keys: KeyRing, logouts: SharedLogouts, cluster: string) {
    this.#rules = rules
    this.#keys = keys
    this.#logouts = logouts
    this.sessions = new Sessions(() => keys.accepted, cluster)
  }

  /** The provider of OpenID Connect; null if none is configured. */
  get provider(): Provider | null {
    const { oidc } = this.#rules()
    if (!oidc) return null
    if (this.#provider?.of !== oidc) this.#provider = { of: oidc, provider: new Provider(oidc) }
    return this.#provider.provider
  }

  /** Identifies the caller. Resolves with null if the request has no valid credentials. */
  async find(request: FastifyRequest): Promise<Found<Identity>> {
    const signed = this.#ofKey(request)
    if (signed) return { ...signed, isSigned: true }
    const token = tokenOf(request)
    const owner = token !== '' && (await this.#ofToken(request, token))
    if (owner && owner !== UNSURE) return owner
    let isUnsure = owner === UNSURE || (!this.#keys.areComplete && hasSignature(request))
    // Try the cookies even if there is an Authorization header, which may belong to a proxy in front of the pages.
    for (const { value } of cookiesOf(request, SESSION_COOKIE)) {
      const caller = await this.#ofSession(value)
      if (caller === UNSURE) isUnsure = true
      else if (caller) return { ...caller, isCookie: true }
    }
    return isUnsure ? UNSURE : null
  }

  #ofKey(request: FastifyRequest): Caller | null {
    for (const key of this.#keys.accepted) {
      const caller = signedCaller(key, request)
      if (caller) return caller
    }
    return null
  }

  async #ofToken(request: FastifyRequest, token: string): Promise<Found<Caller>> {
    const { tokens = [], oidc } = this.#rules()
    if (token.startsWith(TOKEN_PREFIX)) return callerOf(findToken(tokens, token))
    const { algorithm } = await unverified(token)
    if (algorithm === 'HS256') return (await this.#ofSession(token)) ?? this.#ofNamingServer(request)
    // Do not ask the provider about a token that it cannot have issued.
    return typeof algorithm === 'string' && oidc ? this.#ofAccessToken(request, this.provider!, token) : null
  }

  async #ofAccessToken(request: FastifyRequest, provider: Provider, token: string): Promise<Caller | null> {
    let reason: string
    try {
      const { name, groups, whyNoRole } = await provider.read(token)
      const caller = this.ofGroups(name, groups)
      if (caller) return caller
      reason = whyNoRole
    } catch (error) {
      reason = await provider.explain(error)
    }
    this.#refusalLog.pass(performance.now(), (held) =>
      request.log.warn({ reason, held }, 'an access token of OpenID Connect was refused')
    )
    return null
  }

  /** Seata's naming server has one user, who may do what its pages offer. */
  async #ofNamingServer(request: FastifyRequest): Promise<Caller | null> {
    const name = await namingServerUser(this.#keys.accepted, request)
    return name === null ? null : { name: name || 'naming server', role: 'operator' }
  }

  async #ofSession(text: string): Promise<Found<Caller>> {
    // The key may arrive while the token is read.
    const hasAllKeys = this.#keys.areComplete
    const claims = await this.sessions.read('session', text)
    if (!claims) return hasAllKeys ? null : UNSURE
    const caller = this.ofClaims(claims)
    if (!caller) return null
    // Seata's clients never log out, and must find their servers during an outage of the store too.
    const isKnown = claims.via === 'client' || (await this.#logouts.knowsSince(Number(claims.iat ?? 0) * 1_000))
    if (this.#logouts.has(loginIdOf(text, claims), Number(claims.exp))) return null
    return isKnown ? caller : UNSURE
  }

  /** Returns null if the user or token of a login is gone, or has another secret now. */
  ofClaims({ sub, groups, mark, via }: Claims): Caller | null {
    if (Array.isArray(groups)) return this.ofGroups(String(sub), groups)
    if (via === 'key') return { name: String(sub), role: 'admin' }
    if (via === 'token') return callerOf(this.#rules().tokens?.find(({ hash }) => this.sessions.markOf(hash) === mark))
    const user = this.#rules().users?.find(({ name }) => sameText(name) === sub)
    return callerOf(user && this.sessions.markOf(user.password) === mark ? user : undefined)
  }

  /** Identifies a user of OpenID Connect by their groups. Returns null if none of the groups has a role any more. */
  ofGroups(name: string, groups: readonly unknown[]): Caller | null {
    const { oidc, users = [], tokens = [] } = this.#rules()
    const role = oidc && roleOf(oidc, groups)
    if (!role) return null
    // A user of the provider must not pass for a user or token of the access file.
    const isTaken = [...users, ...tokens].some((one) => sameText(one.name) === sameText(name))
    return { name: isTaken ? `${name} at ${new URL(oidc.issuer).host}` : name, role }
  }

  /**
   * The claims of a login that stands for the key or the token of this request; null if it has neither.
   * @param by how the holder of a key names itself
   */
  claimsForLink(request: FastifyRequest, by: string): Claims | null {
    if (this.#ofKey(request)) return { sub: by || 'key', via: 'key' }
    const token = findToken(this.#rules().tokens ?? [], tokenOf(request))
    return token ? { sub: token.name, via: 'token', mark: this.sessions.markOf(token.hash) } : null
  }

  claimsOf({ name, password }: User): Claims {
    return { sub: sameText(name), mark: this.sessions.markOf(password) }
  }
}

function hasSignature({ headers: { authorization = '' } }: FastifyRequest): boolean {
  return authorization.startsWith('Seata ')
}

function tokenOf(request: FastifyRequest): string {
  // A signature that no key explains is no token either.
  return hasSignature(request) ? '' : (request.headers.authorization ?? '').replace(/^Bearer /i, '')
}

function callerOf(entry: Caller | undefined): Caller | null {
  return entry ? { name: entry.name, role: entry.role } : null
}
