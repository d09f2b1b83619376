// Logins at a real provider of OpenID Connect, which runs in this process.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import test, { type ExecutionContext } from 'ava'
import { startApp } from '../../../support/app.ts'
import { accessFile, bearer, RULES } from '../access-files.ts'
import { AUDIENCE, oidcRules, startProvider, visit } from './oidc-server.ts'

async function start(t: ExecutionContext) {
  const base = 'https://seata.example.com/tc'
  const issuer = await startProvider(t, `${base}/api/v1/auth/callback`)
  const { app } = await startApp(t, { access: accessFile(t, { ...RULES, oidc: oidcRules(issuer) }) })
  const logIn = async (user: string) => {
    const began = await app.inject({ method: 'POST', url: '/api/v1/auth/oidc', payload: { base } })
    t.is(began.statusCode, 200, began.body)
    const pending = String(began.headers['set-cookie']).split(';')[0]!
    const back = new URL(await visit(began.json().url, user, base))
    const url = `/api/v1/auth/callback${back.search}`
    return { pending, url, answer: await app.inject({ url, headers: { cookie: pending } }) }
  }
  return { app, issuer, logIn }
}

const cookiesOf = (header: unknown) => [header].flat().map((one) => String(one).split(';')[0]!)

test('a member of a group with a role logs in, and others do not', async (t) => {
  const { app, logIn } = await start(t)
  const { answer } = await logIn('olga')
  t.is(answer.statusCode, 303)
  t.is(answer.headers.location, '../../../ui/')
  const cookie = cookiesOf(answer.headers['set-cookie']).join('; ')
  const settings = await app.inject({ url: '/ui/settings.json', headers: { cookie } })
  t.like(settings.json(), { user: { name: 'olga', role: 'operator' } })
  t.is((await app.inject({ url: '/api/v1/overview', headers: { cookie } })).statusCode, 200)

  const refused = await logIn('nils')
  t.is(refused.answer.headers.location, '../../../ui/#/overview?login=no-role')
  t.false(cookiesOf(refused.answer.headers['set-cookie']).some((one) => one.startsWith('seata_session=')))
})

test('the answer of the provider is worth nothing in another browser, or twice', async (t) => {
  const { app, logIn } = await start(t)
  const { url, pending } = await logIn('olga')
  const other = await app.inject({ url })
  t.is(other.headers.location, '../../../ui/#/overview?login=late')
  const again = await app.inject({ url, headers: { cookie: pending } })
  t.is(again.headers.location, '../../../ui/#/overview?login=failed')
})

test('programs send access tokens of the provider', async (t) => {
  const { app, issuer } = await start(t)
  const tokenFor = async (resource: string) => {
    const response = await fetch(`${issuer}/token`, {
      method: 'POST',
      headers: { authorization: `Basic ${Buffer.from('seata:a+secret+of+the+client').toString('base64')}` },
      body: new URLSearchParams({ grant_type: 'client_credentials', resource })
    })
    return ((await response.json()) as { access_token: string }).access_token
  }
  const token = await tokenFor(AUDIENCE)
  const statusOf = async (text: string) =>
    (await app.inject({ url: '/api/v1/overview', headers: bearer(text) })).statusCode
  t.is(await statusOf(token), 200)
  t.is(await statusOf(`${token.slice(0, -4)}AAAA`), 401)
})

test('a provider that does not answer is said so, and other logins go on', async (t) => {
  const broken = createServer((_request, response) => response.writeHead(500).end())
  t.teardown(() => broken.close())
  await once(broken.listen(0, '127.0.0.1'), 'listening')
  const issuer = `http://127.0.0.1:${(broken.address() as AddressInfo).port}`
  const oidc = { issuer, clientId: 'seata', roles: {} }
  const { app } = await startApp(t, { access: accessFile(t, { ...RULES, oidc }) })
  const began = await app.inject({ method: 'POST', url: '/api/v1/auth/oidc', payload: { base: 'http://x' } })
  t.is(began.statusCode, 502)
  t.regex(began.json().error, /the provider does not answer/)
})
