// channel_binding=require, which Neon's URLs have, against a real PostgreSQL with TLS and SCRAM.
import test from 'ava'
import { withPool } from '../../plugin/commands/common/app-database.ts'
import { openStorage } from '../../tc-core/storage/open.ts'
import { createCertificate } from '../plugin/security/tls/certificates.ts'
import { SqlServer } from '../support/sql-server.ts'

test('with channel_binding=require, only a login that is bound to the connection counts', async (t) => {
  const server = await SqlServer.start(t, 'PostgreSQL')
  await server.sql("CREATE ROLE bound SUPERUSER LOGIN PASSWORD 'secret'")
  await server.sql("CREATE ROLE plain SUPERUSER LOGIN PASSWORD 'secret'")
  const rules = ['bound 127.0.0.1/32 scram-sha-256', 'plain 127.0.0.1/32 password', 'postgres 127.0.0.1/32 trust']
  server.file('data/pg_hba.conf', rules.map((rule) => `host all ${rule}\n`).join(''))
  const certificate = createCertificate({ type: 'rsa' })
  await server.restartWithTls(certificate)
  const tls = `sslmode=verify-full&sslrootcert=${server.file('ca.pem', certificate.cert)}`
  const urlOf = (user: string) => `${server.url('postgres', `${user}:secret`)}?${tls}&channel_binding=require`
  const users = [
    async (url: string) => (await openStorage(url)).close(),
    (url: string) => withPool(url, (pool) => pool.query('SELECT 1'))
  ]
  for (const use of users) {
    await t.notThrowsAsync(use(urlOf('bound')))
    for (const user of ['plain', 'postgres'])
      await t.throwsAsync(use(urlOf(user)), { message: /channel_binding=require, but the server/ })
  }
})
