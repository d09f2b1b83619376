// A signature or a token proves only what it was made for, and only for its time.

import { createHmac } from 'node:crypto'
import test from 'ava'
import { authorization, isAuthorized } from '../../../../gateway/http/signature.ts'
import { Identities } from '../../../../plugin/security/access/identity.ts'
import { signJwt } from '../../../../plugin/security/access/jwt.ts'
import { Keys } from '../../../../plugin/security/access/keys.ts'
import type { HttpRules } from '../../../../plugin/security/access/schema.ts'
import { Sessions } from '../../../../plugin/security/access/sessions.ts'
import { SharedLogouts } from '../../../../plugin/security/access/shared-logouts.ts'
import { recordingLog } from '../../../support/log.ts'
import { RULES } from '../access-files.ts'

test('a signed request expires, and cannot be dated ahead', (t) => {
  const isAccepted = (ms: number) => isAuthorized('key', '/path', authorization('key', '/path', Date.now() + ms))
  t.deepEqual([-61_000, 0, 3_600_000].map(isAccepted), [false, true, false])
})

test('a token serves only its purpose', async (t) => {
  const sessions = new Sessions(() => ['key'], 'default')
  const token = await sessions.issue('state', { sub: 'someone' })
  t.like(await sessions.read('state', token), { sub: 'someone' })
  t.is(await sessions.read('session', token), null)
})

test('an old signature cannot be given a new time', (t) => {
  const renewed = authorization('key', '/path', 1).replace('1:', `${Date.now()}:`)
  t.false(isAuthorized('key', '/path', renewed))
})

/** A login as 1.0.0 issues it. Both versions serve one cluster during an upgrade. */
const RELEASED_TOKEN =
  'eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9.eyJzdWIiOiJ2w6lyYSIsIm1hcmsiOiJtIiwidXNlIjoic2Vzc2lvbiIsImF1ZCI6ImRlZmF1bHQiLCJleHAiOjQxMDI0NDQ4MDB9.0DiGFcAM3QI8E5cjwliggVyRsZyidbmUmZn6YCf6-fQ'

test('a login has the same bytes as in 1.0.0, so each version accepts those of the other', async (t) => {
  const claims = { sub: 'véra', mark: 'm', use: 'session', aud: 'default', exp: 4_102_444_800 }
  t.deepEqual(await new Sessions(() => ['new', 'key'], 'default').read('session', RELEASED_TOKEN), claims)
  t.is(await signJwt(createHmac('sha256', 'key').update('fastify-seata logins').digest(), claims), RELEASED_TOKEN)
})

test('a login expires', async (t) => {
  const sessions = new Sessions(() => ['key'], 'default')
  t.is(await sessions.read('session', await sessions.issue('session', {}, -60_000)), null)
})

test('a token needs its whole signature', async (t) => {
  const sessions = new Sessions(() => ['key'], 'default')
  const token = await sessions.issue('session', {})
  for (const cut of [token.slice(0, -3), token.replace(/[^.]+$/, '')]) t.is(await sessions.read('session', cut), null)
})

test('a key that is not set signs no logins, and another process without a key cannot sign them', async (t) => {
  const sessionsOf = (clusterKey: string) => {
    const keys = new Keys({ clusterKey, acceptedClusterKey: '' }, recordingLog())
    return new Sessions(() => keys.accepted, 'default')
  }
  for (const forger of [new Sessions(() => [''], 'default'), sessionsOf('')])
    for (const key of ['key', '']) t.is(await sessionsOf(key).read('session', await forger.issue('session', {})), null)
})

const identitiesOf = (rules: () => HttpRules, accepted: string[] = []) =>
  new Identities(rules, { accepted, areComplete: true }, new SharedLogouts('default'), 'default')

test('the user of the naming server is an operator, and no admin', async (t) => {
  const secret = Buffer.alloc(32, 7)
  const identities = identitiesOf(() => ({}), [secret.toString('base64')])
  const headers = { authorization: `Bearer ${await signJwt(secret, { sub: 'nina', exp: 2 ** 32 })}` }
  t.deepEqual(await identities.find({ headers } as never), { name: 'nina', role: 'operator' })
})

const OIDC = { issuer: 'https://login.test', clientId: 'seata', roles: { staff: 'viewer' } } as const

test('nobody at the provider passes for a user of the file', (t) => {
  const identities = identitiesOf(() => ({ ...RULES, oidc: OIDC }))
  t.deepEqual(identities.ofGroups('ada', ['staff']), { name: 'ada at login.test', role: 'viewer' })
})

test('a provider that was replaced in the file is no longer asked', (t) => {
  let rules: HttpRules = { oidc: OIDC }
  const identities = identitiesOf(() => rules)
  const former = identities.provider
  t.is(identities.provider, former)
  rules = { oidc: { ...OIDC, issuer: 'https://other.test' } }
  t.not(identities.provider, former)
})
