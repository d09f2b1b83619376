// Logins at another server with OpenID Connect: the authorization code flow with PKCE for browsers, and access tokens
// of programs.

import type { JWTVerifyGetKey, JWTVerifyResult } from 'jose'
import type { Configuration, CustomFetch } from 'openid-client'
import { outsideFetch } from '../../../gateway/http/outside-fetch.ts'
import { ROLES, type Role } from '../../http/caller.ts'
import { ClientSecret } from './client-secret.ts'
import { explain } from './oidc-reasons.ts'
import type { Oidc } from './schema.ts'

/** How long the provider may take for an answer (s). */
const ANSWER_S = 5
/**
 * After a failure, the provider is not asked again for this long (ms). Otherwise anonymous callers could flood it
 * through us.
 */
export const PAUSE_MS = 5_000
const MAX_NAME = 200
const MAX_LISTED = 500
/** Claims that providers put only into ID tokens, and only into access tokens. */
const ID_TOKEN_CLAIMS = ['nonce', 'at_hash', 'c_hash', 's_hash']
const ACCESS_TOKEN_CLAIMS = ['scope', 'scp', 'client_id', 'cid', 'appid', 'azpacr', 'gty']

/** What has to be kept while the user is at the provider. */
export interface Pending {
  readonly redirect: string
  readonly state: string
  readonly nonce: string
  readonly verifier: string
}

export interface Person {
  readonly name: string
  /** The person's groups that have a role in the access file. */
  readonly groups: readonly string[]
  /** A text for the log if no group has a role: what the provider has said, and what the access file expects. */
  readonly whyNoRole: string
}

/** The libraries are loaded at the first login, because most processes never need them. */
export class Provider {
  readonly #oidc: Oidc
  #configuration: Promise<Configuration> | undefined
  #keys: JWTVerifyGetKey | undefined
  readonly #now: () => number
  /**
   * When a discovery that has failed may be repeated, when the keys may be fetched again, and when logins may be
   * completed again (ms).
   */
  #discoverAt = Number.POSITIVE_INFINITY
  #fetchKeysAt = 0
  #finishAt = 0

  /** @param now a monotonic clock, in ms */
  constructor(oidc: Oidc, now = () => performance.now()) {
    this.#now = now
    this.#oidc = oidc
  }

  /**
   * Fetches and caches the provider's metadata. If that fails, all logins fail for PAUSE_MS, and the next login then
   * asks again.
   */
  #discover(): Promise<Configuration> {
    if (this.#configuration && this.#now() < this.#discoverAt) return this.#configuration
    const { issuer, clientId, clientSecret } = this.#oidc
    this.#discoverAt = Number.POSITIVE_INFINITY
    this.#configuration = import('openid-client').then(
      async ({ discovery, allowInsecureRequests, customFetch, None }) => {
        const execute = issuer.startsWith('http:') ? [allowInsecureRequests] : []
        const options = { execute, timeout: ANSWER_S, [customFetch]: outsideFetch as CustomFetch }
        const configuration = await discovery(new URL(issuer), clientId, undefined, None(), options)
        const methods = configuration.serverMetadata().token_endpoint_auth_methods_supported
        const secret = clientSecret?.trim() ? new ClientSecret(clientId, clientSecret.trim(), methods) : null
        configuration[customFetch] = (url, init) => this.#fetchForLogin(url, init as RequestInit, secret)
        return configuration
      }
    )
    this.#configuration.catch(() => {
      this.#discoverAt = this.#now() + PAUSE_MS
    })
    return this.#configuration
  }

  /**
   * Fetches the provider's keys at most every PAUSE_MS. The library pauses only after a success, not after a failure.
   */
  async #fetchKeys(url: string, init: RequestInit): Promise<Response> {
    if (this.#now() < this.#fetchKeysAt) throw new Error('the provider was asked for its keys a moment ago')
    const response = await outsideFetch(url, init).finally(() => {
      this.#fetchKeysAt = this.#now() + PAUSE_MS
    })
    if (response.status !== 200) throw new Error('the provider does not give its keys', { cause: response })
    return response
  }

  /**
   * Sends a request of a login, and pauses all logins if the provider is down. A refusal causes no pause, because
   * anybody can begin a login and come back with a made-up code.
   */
  async #fetchForLogin(url: string, init: RequestInit, secret: ClientSecret | null): Promise<Response> {
    if (this.#now() < this.#finishAt) throw new Error('the provider failed a moment ago')
    let response: Response | undefined
    try {
      // Only the request for tokens has a form.
      const { body } = init
      response = await (secret && body instanceof URLSearchParams
        ? secret.post(url, init, body)
        : outsideFetch(url, init))
      return response
    } finally {
      if (!response || response.status >= 502) this.#finishAt = this.#now() + PAUSE_MS
    }
  }

  /** @param redirect where the provider sends the browser afterwards. The provider has to know this address */
  async begin(redirect: string): Promise<{ url: string; pending: Pending }> {
    const configuration = await this.#discover()
    const { buildAuthorizationUrl, calculatePKCECodeChallenge, randomNonce, randomPKCECodeVerifier, randomState } =
      await import('openid-client')
    const pending = { redirect, state: randomState(), nonce: randomNonce(), verifier: randomPKCECodeVerifier() }
    const url = buildAuthorizationUrl(configuration, {
      redirect_uri: redirect,
      scope: this.#oidc.scope ?? 'openid profile email',
      state: pending.state,
      nonce: pending.nonce,
      code_challenge: await calculatePKCECodeChallenge(pending.verifier),
      code_challenge_method: 'S256'
    })
    return { url: url.href, pending }
  }

  /**
   * Completes a login. Rejects if it has failed.
   * @param query the query string with which the browser came back
   */
  async finish(query: string, { redirect, state, nonce, verifier }: Pending): Promise<Person> {
    const configuration = await this.#discover()
    const { authorizationCodeGrant, fetchUserInfo } = await import('openid-client')
    const url = new URL(redirect)
    url.search = query
    const checks = { expectedState: state, expectedNonce: nonce, pkceCodeVerifier: verifier, idTokenExpected: true }
    const tokens = await authorizationCodeGrant(configuration, url, checks)
    const claims = tokens.claims()!
    // Many providers tell the groups only if they are asked for them.
    const isComplete = this.#claim in claims || configuration.serverMetadata().userinfo_endpoint === undefined
    const more = isComplete ? {} : await fetchUserInfo(configuration, tokens.access_token, claims.sub)
    return this.#personOf({ ...claims, ...more })
  }

  /** Verifies an access token. Rejects unless the provider has issued it for us. */
  async read(token: string): Promise<Person> {
    const { issuer, jwks_uri: keys } = (await this.#discover()).serverMetadata()
    if (keys === undefined) throw new Error('the provider names no jwks_uri, so its tokens cannot be checked')
    const { createRemoteJWKSet, customFetch, jwtVerify } = await import('jose')
    this.#keys ??= createRemoteJWKSet(new URL(keys), {
      timeoutDuration: ANSWER_S * 1_000,
      [customFetch]: (url: string, init: RequestInit) => this.#fetchKeys(url, init)
    })
    const audience = this.#oidc.audience ?? this.#oidc.clientId
    const verified = await jwtVerify(token, this.#keys, { issuer, audience, requiredClaims: ['exp'] }).catch(
      (error) => {
        // The library does not say what it has expected.
        throw Object.assign(error, {
          expected: error.claim === 'iss' ? issuer : error.claim === 'aud' ? audience : undefined
        })
      }
    )
    if (!isAccessToken(verified, this.#oidc.clientId))
      throw new Error(`it is an ID token, or does not show that it is an access token for ${audience}`)
    return this.#personOf(verified.payload)
  }

  /** Why a method of this class has rejected, for the log. */
  explain(error: unknown): Promise<string> {
    return explain(error, this.#oidc)
  }

  get #claim(): string {
    return this.#oidc.claim ?? 'groups'
  }

  #personOf(claims: Readonly<Record<string, unknown>>): Person {
    const { preferred_username: user, email, sub } = claims
    const name = [user, email, sub].find((text) => typeof text === 'string' && text !== '')
    const groups = [valueAt(claims, this.#claim)].flat().filter((group) => typeof group === 'string')
    const list = (names: readonly string[]) => JSON.stringify(names).slice(0, MAX_LISTED)
    const found = groups.length > 0 ? `is ${list(groups)}` : `is missing or empty among ${list(Object.keys(claims))}`
    return {
      whyNoRole: `the claim ${this.#claim} ${found}, and there are roles for ${list(Object.keys(this.#oidc.roles))}`,
      name: String(name).slice(0, MAX_NAME),
      groups: groups.filter((group) => Object.hasOwn(this.#oidc.roles, group))
    }
  }
}

/**
 * An ID token has the same issuer and signature, and our client id as its audience. It only says who has logged in, and
 * is passed around more freely, for example in URLs. So a token for our client id has to show that it is an access
 * token.
 */
function isAccessToken({ protectedHeader, payload }: JWTVerifyResult, clientId: string): boolean {
  const type = protectedHeader.typ?.toLowerCase().replace(/^application\//, '') ?? 'jwt'
  if (type.endsWith('+jwt')) return type === 'at+jwt'
  // Keycloak and Amazon Cognito name the kind of each token.
  const kind = payload.typ ?? payload.token_use
  if (typeof kind === 'string') return ['bearer', 'access'].includes(kind.toLowerCase())
  if (ID_TOKEN_CLAIMS.some((claim) => claim in payload)) return false
  return ![payload.aud].flat().includes(clientId) || ACCESS_TOKEN_CLAIMS.some((claim) => claim in payload)
}

/** Keycloak has roles at `realm_access.roles`; other claims have names with dots, such as URLs. */
function valueAt(claims: Readonly<Record<string, unknown>>, path: string): unknown {
  if (Object.hasOwn(claims, path)) return claims[path]
  return path.split('.').reduce<unknown>((value, key) => (Object(value) as Record<string, unknown>)[key], claims)
}

/** The highest role of the groups; undefined if they have none. */
export function roleOf({ roles }: Oidc, groups: readonly unknown[]): Role | undefined {
  const given = groups.map((group) => (Object.hasOwn(roles, String(group)) ? roles[String(group)] : undefined))
  return ROLES.findLast((role) => given.includes(role))
}
