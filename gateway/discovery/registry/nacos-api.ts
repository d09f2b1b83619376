// What all requests to Nacos have in common: the login, and the two generations of its HTTP API.
import { type Answer, accepted, HttpServers, jsonOf, type Login } from './http.ts'
import type { RegistryUrl } from './registry.ts'

const LOGINS = ['/v3/auth/user/login', '/v1/auth/login']

export function nacosServers(url: RegistryUrl, timeoutMs?: number): HttpServers {
  const { username, password } = url
  const login: Login = async (send): Promise<Record<string, string>> => {
    if (username === '') return {}
    for (const path of LOGINS) {
      const answer = await send({ method: 'POST', path, form: { username, password } })
      if (!lacksApi(answer)) return { authorization: `Bearer ${jsonOf(accepted(answer)).accessToken}` }
    }
    throw new Error('it has no login')
  }
  return new HttpServers(url, login, timeoutMs)
}

/** Where Nacos may be. The second place is tried only if the first has neither API. */
export function placesOf(url: RegistryUrl): RegistryUrl[] {
  const { fallbackPath } = url.options
  return fallbackPath ? [url, { ...url, path: fallbackPath.replace(/^\/+|\/+$/g, '') }] : [url]
}

/**
 * The API v3 came with Nacos 3.0. The API v1 can be switched off since then (410), and is gone since 3.2 (404 or 501).
 */
export function lacksApi({ status }: Answer): boolean {
  return status === 404 || status === 410 || status === 501
}
