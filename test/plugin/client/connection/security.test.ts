// The client with a coordinator that demands TLS, certificates, access keys and a login for discovery.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import Fastify from 'fastify'
import { attachClient } from '../../../../plugin/client/instance/attach.ts'
import seata, { type SeataOptions } from '../../../../plugin/index.ts'
import { hashPassword } from '../../../../plugin/security/access/password-hash.ts'
import type { TestContext } from '../../../support/context.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { eventually } from '../../../support/eventually.ts'
import { declareResource, startClient, type TestClient } from '../../../support/node-client.ts'
import { createCertificate } from '../../security/tls/certificates.ts'

const authority = createCertificate({ name: 'authority' })
const own = createCertificate({ name: 'coordinator', by: authority })
const { cert, key } = createCertificate({ name: 'shop', by: authority })
const tls = { ca: authority.cert, cert, key }
const KEYS = { accessKey: 'shop-key', secretKey: 'a secret' }

/** The app has a client too, which needs the access key but no certificate. */
async function start(t: TestContext) {
  const folder = temporaryDirectory(t)
  const file = (name: string, text: string) => {
    writeFileSync(join(folder, name), text, { mode: 0o600 })
    return join(folder, name)
  }
  const access = {
    users: [{ name: 'shop', role: 'viewer', password: await hashPassword('a password') }],
    clients: { allow: [{ keys: ['shop-key'] }], keys: { 'shop-key': { secret: 'a secret' } } }
  }
  const options: SeataOptions = {
    ...{ port: 0, kv: 'memory:', routes: 'discovery', routesAddress: '127.0.0.1:0', tls: 'verified' },
    ...{ tlsCert: file('own.pem', own.cert + own.key), tlsCa: file('ca.pem', authority.cert) },
    access: file('access.json', JSON.stringify(access))
  }
  const app = Fastify({ pluginTimeout: 0 })
  t.teardown(() => app.close())
  const beside = declareResource(attachClient(app, { ...KEYS, connectTimeout: 60_000 }), 'beside')
  await app.register(seata, options)
  await app.ready()
  return { app, beside, port: app.seata.address!.port }
}

async function commits(client: TestClient): Promise<string[]> {
  const stock = declareResource(client, 'stock')
  await client.api.transaction({}, () => stock.register())
  return stock.calls
}

test('certificate, access key and login are accepted, and wrong ones are named', async (t) => {
  const { app, beside, port } = await start(t)
  await app.seata.transaction({}, () => beside.register())
  t.deepEqual(beside.calls, ['commit'])
  t.deepEqual(await commits(await startClient(t, port, { tls, ...KEYS })), ['commit'])
  const wrongKey = startClient(t, port, { tls, ...KEYS, secretKey: 'another' })
  await t.throwsAsync(wrongKey, { code: 'SEATA_REFUSED', message: /the signature is wrong/ })

  const { lines } = await startClient(t, port, { tls: { cert, key }, ...KEYS, failFast: false })
  await eventually(() => lines.length > 0)
  t.regex(lines[0]!.fields!.reason, /certificate/, 'the authority of the server is unknown')

  const registry = { raft: [new URL(app.seata.routesUrl).host], username: 'shop', password: 'a password' }
  t.deepEqual(await commits(await startClient(t, undefined, { registry, tls, ...KEYS })), ['commit'])
  for (const wrong of [{ raft: registry.raft }, { ...registry, password: 'another' }]) {
    const refused = startClient(t, undefined, { registry: wrong, tls, ...KEYS })
    await t.throwsAsync(refused, { code: 'SEATA_REFUSED', message: /registry.password|refuses the login/ })
  }
})
