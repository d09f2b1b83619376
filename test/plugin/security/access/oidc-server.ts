// A real provider of OpenID Connect, for tests: olga may act on transactions, nils is in no group with a role.

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import Provider, { type Configuration } from 'oidc-provider'
import type { Oidc } from '../../../../plugin/security/access/schema.ts'
import type { TestContext } from '../../../support/context.ts'

// The provider has no setting that turns off its advice for production, which it prints at every start.
for (const level of ['info', 'warn'] as const) {
  const print = console[level]
  console[level] = (...args) => void (/oidc-provider (NOTICE|WARNING)/.test(String(args[0])) || print(...args))
}

export const AUDIENCE = 'urn:seata'
const SECRET = 'a secret of the client'
const GROUPS: Readonly<Record<string, readonly string[]>> = {
  olga: ['staff', 'payments-operators'],
  nils: ['staff']
}

/** A provider whose login page accepts every name without a password. */
export async function startProvider(t: TestContext, redirect: string, more: Configuration = {}): Promise<string> {
  const server = createServer()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => {
    server.close()
    server.closeAllConnections()
  })
  // To a browser, this is another site than 127.0.0.1.
  const issuer = `http://localhost:${(server.address() as AddressInfo).port}`
  const configuration: Configuration = {
    clients: [
      {
        client_id: 'seata',
        client_secret: SECRET,
        redirect_uris: [redirect],
        grant_types: ['authorization_code', 'client_credentials']
      }
    ],
    claims: { openid: ['sub'], profile: ['preferred_username', 'groups'] },
    findAccount: (_context, id) => ({
      accountId: id,
      claims: async () => ({ sub: id, preferred_username: id, groups: GROUPS[id] })
    }),
    extraTokenClaims: async () => ({ groups: ['payments-operators'], preferred_username: 'nightly-job' }),
    features: {
      clientCredentials: { enabled: true },
      devInteractions: { enabled: true },
      resourceIndicators: {
        enabled: true,
        defaultResource: async () => [],
        getResourceServerInfo: async () => ({ scope: '', audience: AUDIENCE, accessTokenFormat: 'jwt' })
      }
    },
    cookies: { keys: ['only for this test'] }
  }
  const provider = new Provider(issuer, { ...configuration, ...more })
  server.on('request', provider.callback())
  return issuer
}

/** What an access file says about it. */
export function oidcRules(issuer: string): Oidc {
  const roles = { 'payments-operators': 'operator' } as const
  return { issuer, clientId: 'seata', clientSecret: SECRET, audience: AUDIENCE, roles }
}

/** Like a browser: keeps cookies, follows redirects until one of them leads to `end`, and sends the forms of the provider's pages. */
export async function visit(url: string, user: string, end: string): Promise<string> {
  const cookies = new Map<string, string>()
  let init: RequestInit = {}
  for (let steps = 0; steps < 20; steps++) {
    const cookie = [...cookies].map(([name, value]) => `${name}=${value}`).join('; ')
    const response = await fetch(url, { ...init, redirect: 'manual', headers: { ...init.headers, cookie } })
    for (const one of response.headers.getSetCookie()) {
      const [, name, value] = /^([^=]+)=([^;]*)/.exec(one)!
      cookies.set(name!, value!)
    }
    const location = response.headers.get('location')
    init = {}
    if (location !== null) {
      url = new URL(location, url).href
      if (url.startsWith(end)) return url
      continue
    }
    const page = await response.text()
    const action = /<form[^>]* action="([^"]+)"/.exec(page)?.[1]
    const prompt = /name="prompt" value="(\w+)"/.exec(page)?.[1]
    if (!action || !prompt) throw new Error(`unexpected page at ${url}: ${response.status} ${page.slice(0, 500)}`)
    url = new URL(action, url).href
    init = {
      method: 'POST',
      headers: { 'content-type': 'application/x-www-form-urlencoded' },
      body: new URLSearchParams({ prompt, login: user, password: 'any' }).toString()
    }
  }
  throw new Error('too many steps')
}
