// Which files of certificates are watched, and which authority of a bundle counts.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { mock } from 'node:test'
import test, { type ExecutionContext } from 'ava'
import { type CertificateOptions, certificateFilesOf } from '../../../plugin/alerts/certificate-files.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { type Certificate, createCertificate } from '../security/tls/certificates.ts'

function fileOf(t: ExecutionContext, ...certificates: Certificate[]): string {
  const path = join(temporaryDirectory(t), 'file.pem')
  writeFileSync(path, certificates.map(({ cert }) => cert).join('\n'))
  return path
}

const lasting = (days: number) => createCertificate({ name: `for ${days}`, days })
const daysLeft = (options: CertificateOptions) =>
  certificateFilesOf(options).map(({ expires }) => Math.round((expires() - Date.now()) / 86_400_000))

test('the files of each kind of store are watched, however the URL spells them', (t) => {
  const [ca, cert] = [fileOf(t, lasting(3)), fileOf(t, lasting(90), lasting(5))]
  for (const store of ['etcds://db:1', 'rediss://db:1', 'mysql://db/x'])
    t.deepEqual(daysLeft({ kv: `${store}?ca=${ca}&cert=${cert}&key=${cert}` }), [3, 5])
  t.deepEqual(daysLeft({ stores: `redis://db:1 postgres://db/x?sslrootcert=${ca}` }), [3])
  t.deepEqual(daysLeft({ kv: `postgres://db/x?sslmode=disable&ca=${ca}` }), [])
})

test('an expired authority counts only if it has signed our certificate, or if no other is left', (t) => {
  const expired = lasting(-1)
  const tlsCa = fileOf(t, lasting(90), expired, lasting(30))
  t.deepEqual(daysLeft({ tlsCa }), [30])
  t.deepEqual(daysLeft({ tlsCa, tlsCert: fileOf(t, createCertificate({ by: expired })) }), [-1])
  t.deepEqual(daysLeft({ tlsCa: fileOf(t, expired) }), [-1])
})

test.serial('a renewed file is read again, and a half-written one changes nothing', (t) => {
  let now = 0
  const clock = mock.method(performance, 'now', () => (now += 60_000))
  t.teardown(() => clock.mock.restore())
  const tlsCa = fileOf(t, lasting(3))
  const { expires } = certificateFilesOf({ tlsCa })[0]!
  const before = expires()
  const { cert } = lasting(90)
  writeFileSync(tlsCa, cert.slice(0, 100))
  t.is(expires(), before)
  writeFileSync(tlsCa, cert)
  t.is(Math.round((expires() - before) / 86_400_000), 87)
})

test('a fresh certificate for one day needs no renewal, and does not hide an old one that ends later', (t) => {
  const fresh = createCertificate({ days: 1, age: 0 })
  const needs = (file: string) =>
    certificateFilesOf({ kv: `rediss://db:1?ca=${file}&cert=${file}&key=${file}` }).map((one) => one.needsRenewal())
  t.deepEqual(needs(fileOf(t, fresh)), [false, false])
  t.deepEqual(needs(fileOf(t, fresh, lasting(10))), [true, true])
})
