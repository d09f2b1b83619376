// Which tokens of a provider are accepted, and how often a provider that fails is asked.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import test, { type ExecutionContext } from 'ava'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import { PAUSE_MS, Provider } from '../../../../plugin/security/access/oidc.ts'
import { TestClock } from '../../../support/clock.ts'

const DISCOVERY = '/.well-known/openid-configuration'
const { publicKey, privateKey } = await generateKeyPair('ES256')

async function start(t: ExecutionContext, audience?: string) {
  const keys = [await exportJWK(publicKey)]
  const state = { failing: '', asked: [] as string[] }
  const server = createServer(({ url = '' }, response) => {
    state.asked.push(url)
    response.writeHead(url === state.failing ? 503 : 200, { 'content-type': 'application/json', connection: 'close' })
    response.end(
      JSON.stringify(
        url === DISCOVERY ? { issuer, jwks_uri: `${issuer}/keys`, token_endpoint: `${issuer}/token` } : { keys }
      )
    )
  })
  t.teardown(() => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const issuer = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const clock = new TestClock()
  const provider = new Provider({ issuer, clientId: 'seata', roles: {}, ...(audience && { audience }) }, clock.steady)
  const accepts = async (claims: object, typ = 'JWT') => {
    const token = new SignJWT({ iss: issuer, sub: 'olga', aud: audience ?? 'seata', exp: 2 ** 32, ...claims })
    const signed = await token.setProtectedHeader({ alg: 'ES256', typ }).sign(privateKey)
    return (await provider.read(signed).catch(() => null)) !== null
  }
  return { state, clock, accepts, provider }
}

test('an ID token is no access token', async (t) => {
  const { accepts } = await start(t)
  const idTokens = [{}, { nonce: 'n' }, { at_hash: 'h', scope: 'openid' }, { typ: 'ID' }, { token_use: 'id' }]
  for (const claims of idTokens) t.false(await accepts(claims), JSON.stringify(claims))
  t.false(await accepts({ scope: 'a' }, 'logout+jwt'))
  const accessTokens = [{ scope: 'a' }, { scp: ['a'] }, { typ: 'Bearer', nonce: 'n' }, { token_use: 'access' }]
  for (const claims of accessTokens) t.true(await accepts(claims), JSON.stringify(claims))
  t.true(await accepts({}, 'at+jwt'))
})

test('with an audience of its own, an access token needs no other sign', async (t) => {
  const { accepts } = await start(t, 'urn:seata')
  t.true(await accepts({}))
  t.false(await accepts({ aud: ['seata', 'urn:seata'] }))
})

for (const path of [DISCOVERY, '/keys'])
  test(`while ${path} fails, it is asked once in a pause`, async (t) => {
    const { state, clock, accepts } = await start(t)
    state.failing = path
    for (const times of [1, 2]) {
      clock.pass(1)
      for (let i = 0; i < 5; i++) t.false(await accepts({}, 'at+jwt'))
      clock.pass(PAUSE_MS - 1)
      t.false(await accepts({}, 'at+jwt'))
      t.is(state.asked.filter((one) => one === path).length, times)
    }
    state.failing = ''
    clock.pass(1)
    t.true(await accepts({}, 'at+jwt'))
  })

test('an outage pauses the confirmation of logins, and a wrong code does not', async (t) => {
  const { state, clock, provider } = await start(t)
  const pending = { redirect: 'http://127.0.0.1/callback', state: 's', nonce: 'n', verifier: 'v' }
  const askedAfterThreeLogins = async () => {
    for (let i = 0; i < 3; i++) await t.throwsAsync(provider.finish('code=wrong&state=s', pending))
    return state.asked.filter((one) => one === '/token').length
  }
  t.is(await askedAfterThreeLogins(), 3)
  state.failing = '/token'
  t.is(await askedAfterThreeLogins(), 4)
  clock.pass(PAUSE_MS)
  t.is(await askedAfterThreeLogins(), 5)
})

test('an access token needs our issuer, and an end that has not passed', async (t) => {
  const { accepts } = await start(t, 'urn:seata')
  const results = []
  for (const claims of [{}, { iss: 'another tenant' }, { exp: 1 }, { exp: undefined }])
    results.push(await accepts(claims))
  t.deepEqual(results, [true, false, false, false])
})
