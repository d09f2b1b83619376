// Sends our client secret to the provider of OpenID Connect, by the method that the provider accepts.
import { outsideFetch } from '../../../gateway/http/outside-fetch.ts'

type Method = 'client_secret_basic' | 'client_secret_post'

const REFUSALS = [400, 401, 403]

/**
 * The metadata of a provider lists what it supports in general, but many providers accept only the one method for which
 * a client is registered. So the other method is tried after a refusal, and the one that was accepted is used from then
 * on.
 */
export class ClientSecret {
  readonly #id: string
  readonly #secret: string
  #method: Method

  /** @param supported the methods that the provider lists. Without a list, the standard's default is HTTP Basic */
  constructor(id: string, secret: string, supported: unknown) {
    this.#id = id
    this.#secret = secret
    const takesForm = Array.isArray(supported) && supported.includes('client_secret_post')
    this.#method = takesForm ? 'client_secret_post' : 'client_secret_basic'
  }

  /** Sends a request to the token endpoint. If both methods are refused, it resolves with the first answer. */
  async post(url: string, init: RequestInit, form: URLSearchParams): Promise<Response> {
    const method = this.#method
    const first = await outsideFetch(url, this.#authenticated(method, init, form))
    if (!(await refusesClient(first))) return first
    const other = method === 'client_secret_post' ? 'client_secret_basic' : 'client_secret_post'
    const second = await outsideFetch(url, this.#authenticated(other, init, form))
    if (await refusesClient(second)) return first
    // Switch even if the code itself is refused now, because the first attempt may have used it up.
    if (second.ok || REFUSALS.includes(second.status)) this.#method = other
    return second
  }

  #authenticated(method: Method, init: RequestInit, form: URLSearchParams): RequestInit {
    const [headers, body] = [new Headers(init.headers), new URLSearchParams(form)]
    if (method === 'client_secret_post') body.set('client_secret', this.#secret)
    else {
      // Some providers refuse a request that names the client twice.
      body.delete('client_id')
      headers.set('authorization', `Basic ${basicLogin(this.#id, this.#secret)}`)
    }
    return { ...init, headers, body }
  }
}

/** OAuth encodes both parts as in a form before it joins them. */
export function basicLogin(id: string, secret: string): string {
  return btoa([id, secret].map((part) => encodeURIComponent(part.toWellFormed())).join(':'))
}

/**
 * Providers differ in the status and the error with which they refuse a client. `invalid_grant` is about the code,
 * which is checked after the client.
 */
async function refusesClient(response: Response): Promise<boolean> {
  if (!REFUSALS.includes(response.status)) return false
  return !(await response.clone().text()).includes('invalid_grant')
}
