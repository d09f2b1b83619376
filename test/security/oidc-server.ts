// A real provider of OpenID Connect, for tests: olga may act on transactions, nils is in no group with a role.

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import Provider, { type Configuration } from 'oidc-provider'
import type { Oidc } from '../../plugin/security/access/schema.ts'
import type { TestContext } from '../support/context.ts'

export const AUDIENCE = 'urn:seata'
const SECRET = 'a secret of the client'
const GROUPS: Readonly<Record<string, readonly string[]>> = {
  olga: ['staff', 'payments-operators'],
  nils: ['staff']
}

/** A provider whose login page accepts every name without a password. */
export async function startProvider(t: TestContext, redirect: string): Promise<string> {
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
  const provider = new Provider(issuer, configuration)
  server.on('request', provider.callback())
  return issuer
}

/** What an access file says about it. */
export function oidcRules(issuer: string): Oidc {
  const roles = { 'payments-operators': 'operator' } as const
  return { issuer, clientId: 'seata', clientSecret: SECRET, audience: AUDIENCE, roles }
}
