// Certificates and keys in files as people have them, and what is said about those that cannot be used.
import { createPrivateKey } from 'node:crypto'
import { renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { ExpiryWatch } from '../../../../plugin/security/tls/expiry.ts'
import { readIdentity } from '../../../../plugin/security/tls/identity.ts'
import { openTls } from '../../../../plugin/security/tls/tls.ts'
import { NO_AUDIT } from '../../../../tc-core/base/audit.ts'
import { replaceBackgroundClock } from '../../../support/background-clock.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { silentLog } from '../../../support/log.ts'
import { createCertificate } from './certificates.ts'

const root = createCertificate({ name: 'root', names: [] })
const middle = createCertificate({ name: 'middle', names: [], isAuthority: true, by: root })
const own = createCertificate({ name: 'own', by: middle })
const rsa = createCertificate({ name: 'rsa', by: root, type: 'rsa' })

/** @param key default: in the same file */
function read(cert: string, key = cert, ca: string | null = null) {
  return readIdentity(Buffer.from(cert), Buffer.from(key), ca === null ? null : Buffer.from(ca))
}

const typed = (key: string, type: 'sec1' | 'pkcs1') => createPrivateKey(key).export({ type, format: 'pem' }).toString()

test('files in UTF-16, as PowerShell writes them, are read', (t) => {
  const saved = (text: string) => Buffer.from(`\uFEFF${text.replaceAll('\n', '\r\n')}`, 'utf16le')
  const { options } = readIdentity(saved(own.cert), saved(own.key), saved(own.cert))
  t.deepEqual(options, readIdentity(Buffer.from(own.cert), Buffer.from(own.key), Buffer.from(own.cert)).options)
})

test('files as people have them are read', (t) => {
  const chain = own.cert + middle.cert
  const sec1 = typed(own.key, 'sec1')
  const parameters = '-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n'
  const cases: Record<string, [string, string?]> = {
    'two files': [chain, own.key],
    'one file': [chain + own.key],
    'the key before the certificate': [own.key + chain],
    'the certificate behind its authority': [middle.cert + own.cert, own.key],
    'Windows line ends and a byte order mark': [`\uFEFF${(chain + own.key).replaceAll('\n', '\r\n')}`],
    'no line end at the end': [chain.trimEnd(), own.key.trimEnd()],
    'descriptions between the blocks': [`subject=CN = own\n${own.cert}\nissuer: -\n${middle.cert}`, own.key],
    'an EC key with its parameters': [chain, parameters + sec1]
  }
  for (const [what, [cert, key]] of Object.entries(cases)) {
    const { certificate, options } = read(cert, key)
    t.is(certificate?.subject, 'CN=own', what)
    t.is(String(options.cert).match(/BEGIN/g)?.length, 2, what)
  }
  for (const key of [rsa.key, typed(rsa.key, 'pkcs1')]) t.is(read(rsa.cert, key).certificate?.subject, 'CN=rsa')
  t.is((read(chain, own.key, root.cert + middle.cert).options.ca as string[]).length, 2)
})

test('what is wrong with a file is said', (t) => {
  const encrypted = own.privateKey
    .export({ type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase: 'secret' })
    .toString()
  t.throws(() => read('', own.key), { message: 'the file of the certificate has no certificate in PEM format' })
  t.throws(() => read(own.cert), { message: 'the file of the key has no private key in PEM format' })
  t.throws(() => read(own.cert, rsa.key), { message: 'the key does not belong to the certificate' })
  t.throws(() => read(own.cert, encrypted), { message: /^the key is encrypted: .* openssl pkey/ })
  t.throws(() => read(own.cert, own.key, own.key), { message: /authorities has no certificate/ })
})

test('a file that ends within a certificate is refused, because a part of the chain or an authority is missing', (t) => {
  const message = /is incomplete/
  for (const cut of [middle.cert.slice(0, 15), middle.cert.slice(0, 200), middle.cert.trimEnd().slice(0, -1)]) {
    t.throws(() => read(own.cert + cut, own.key), { message })
    t.throws(() => read(own.cert, own.key, root.cert + cut), { message })
  }
})

test('options that do not fit together are refused', (t) => {
  const none = { tls: 'optional', tlsClients: '', tlsCert: '', tlsKey: '', tlsCa: '' } as const
  const open = (options: object) => openTls({ ...none, ...options }, silentLog, NO_AUDIT)
  t.is(open({}), null)
  for (const [options, reason] of [
    [{ tls: 'required' }, /needs tlsCert/],
    [{ tlsClients: 'required' }, /needs tlsCert/],
    [{ tlsKey: 'key.pem' }, /tlsKey needs tlsCert/],
    [{ tlsCa: 'ca.pem' }, /tlsCa needs tlsCert/],
    [{ tls: 'verified', tlsCert: 'cert.pem' }, /need tlsCa/],
    [{ tlsClients: 'verified', tlsCert: 'cert.pem' }, /need tlsCa/],
    [{ tlsCert: '/nowhere/cert.pem' }, /nowhere/]
  ] as const)
    t.throws(() => open(options), { code: 'SEATA_OPTION_INVALID', message: reason })
})

test('a certificate that is about to expire is a warning', (t) => {
  const warnings: string[] = []
  const logger = { ...silentLog, warn: (_: object, text: string) => warnings.push(text) }
  const stateOf = (days: number, age = 365) => {
    const { cert, key } = createCertificate({ days, age })
    const watch = new ExpiryWatch(() => read(cert, key), logger)
    t.teardown(() => watch.close())
    return watch.state
  }
  t.is(stateOf(15).trouble, null)
  t.is(stateOf(0.25, 0.75).trouble, null)
  t.deepEqual(warnings, [])
  t.regex(stateOf(13.5).trouble!, /^the certificate expires in 13 days, on 20/)
  t.regex(stateOf(-1).trouble!, /^the certificate has expired on 20/)
  t.regex(stateOf(0.19, 0.81).trouble!, /in less than a day/)
  t.is(warnings.length, 3)
  const early = createCertificate({ name: 'early', names: [], isAuthority: true, by: root, days: 3.5 })
  const { cert, key } = createCertificate({ by: early })
  const { state } = new ExpiryWatch(() => read(cert + early.cert, key), logger)
  t.regex(state.trouble!, /in 3 days/, 'the chain counts too')
})

test.serial('files are read again when they change, also if the certificate is replaced before its key', async (t) => {
  const clock = replaceBackgroundClock(t)
  const folder = temporaryDirectory(t)
  const [tlsCert, tlsKey] = [join(folder, 'cert.pem'), join(folder, 'key.pem')]
  const replace = (path: string, text: string) => {
    writeFileSync(`${path}.new`, text)
    renameSync(`${path}.new`, path)
  }
  replace(tlsCert, own.cert)
  replace(tlsKey, own.key)
  const errors: object[] = []
  const logger = { ...silentLog, error: (fields: object) => errors.push(fields) }
  const tls = openTls({ tls: 'optional', tlsCert, tlsKey, tlsCa: '' }, logger, NO_AUDIT)!
  t.teardown(() => tls.close())
  const before = tls.health.expires
  const next = createCertificate({ days: 30 })
  replace(tlsCert, next.cert)
  await clock.until(() => errors.length > 0, 'the message that both do not fit')
  t.is(tls.health.expires, before)
  replace(tlsKey, next.key)
  await clock.until(() => tls.health.expires !== before, 'the new certificate')
  t.is(tls.health.trouble, null)
})
