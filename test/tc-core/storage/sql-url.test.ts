// URLs of databases, in the forms that hosting providers and drivers use.
import test from 'ava'
import { configure } from '../../../plugin/config/config.ts'
import { openStorage } from '../../../tc-core/storage/open.ts'
import { parseSqlUrl } from '../../../tc-core/storage/sql/url.ts'

const read = (kv: string) => parseSqlUrl(configure({ kv }, 'start').kv, 1)

test('logins and servers are read', (t) => {
  t.like(read('postgresql://a.b:p%40ss@db:6543/app?pgbouncer=true&schema=public'), {
    user: 'a.b',
    password: 'p@ss',
    database: 'app',
    shown: 'postgresql://db:6543/app'
  })
  t.like(read('jdbc:mysql://db/seata?user=me@corp&password=a@b/c&rewriteBatchedStatements=true'), {
    user: 'me@corp',
    password: 'a@b/c',
    shown: 'mysql://db/seata'
  })
  t.like(read('postgres://me@db/app?password=a@b/c'), { user: 'me', password: 'a@b/c', shown: 'postgres://db/app' })
  t.like(read('mariadb://me:50%:/?@x@[::1]:2,b/c'), {
    password: '50%:/?@x',
    servers: [
      { host: '::1', port: 2 },
      { host: 'b', port: 1 }
    ]
  })
  t.like(read('postgres://me@/app?host=/cloudsql/a:b:c'), {
    servers: [{ host: '/cloudsql/a:b:c', port: 1 }],
    linearizableReads: false
  })
})

test('each spelling of TLS has its mode', (t) => {
  const modes = {
    '': 'prefer',
    'sslmode=require&channel_binding=prefer': 'require',
    'sslmode=require&sslaccept=strict': 'verify-full',
    'sslmode=disable&sslaccept=strict': 'disable',
    'ssl-mode=REQUIRED': 'require',
    'sslMode=VERIFY_IDENTITY': 'verify-full',
    'ssl={"rejectUnauthorized":true}': 'verify-full',
    'sslrootcert=system': 'verify-full',
    'useSSL=true': 'verify-full',
    'useSSL=true&requireSSL=true&verifyServerCertificate=false&enabledTLSProtocols=TLSv1.2': 'require',
    'useSSL=true&verifyServerCertificate=true': 'verify-ca',
    'requireSSL=true': 'require',
    'sslMode=VERIFY_IDENTITY&useSSL=true&verifyServerCertificate=false': 'verify-full',
    'useSSL=false&verifyServerCertificate=true': 'disable',
    'useSSL=false': 'disable'
  }
  for (const [query, tlsMode] of Object.entries(modes)) t.like(read(`mysql://me@db/app?${query}`), { tlsMode }, query)
})

test("PostgreSQL's variables for TLS apply where the URL says nothing", (t) => {
  const modeOf = (url: string) => parseSqlUrl(url, 1, { PGSSLMODE: 'verify-full' }).tlsMode
  t.deepEqual(['postgres://db/a', 'postgres://db/a?ssl=false', 'mysql://db/a'].map(modeOf), [
    'verify-full',
    'disable',
    'prefer'
  ])
  const ca = import.meta.filename
  t.like(parseSqlUrl('postgresql://db/a', 1, { PGSSLROOTCERT: ca }), { tlsMode: 'verify-full', tlsFiles: { ca } })
})

test('mistakes are named without the password', async (t) => {
  const mistakes = {
    db: /name a database/,
    'db:99999/a': /HOST:PORT/,
    'db/a?sslmode=yes': /one of/,
    'db/a?sslmod=require': /sslmod is not/,
    'db/a?sslfactory=com.example.Pinned': /sslfactory/,
    'db/a?reads=x': /stale/
  }
  for (const [rest, message] of Object.entries(mistakes))
    t.notRegex((await t.throwsAsync(openStorage(`mysql://me:hunter2@${rest}`), { message })).message, /hunter2/)
})

test('the JDBC driver of MySQL checks the certificate only if it is told to', (t) => {
  const modes = {
    '': 'prefer',
    '&requireSSL=true': 'require',
    '&verifyServerCertificate=true': 'verify-ca',
    '&sslMode=VERIFY_IDENTITY': 'verify-full'
  }
  for (const [more, tlsMode] of Object.entries(modes)) t.like(read(`jdbc:mysql://db/a?useSSL=true${more}`), { tlsMode })
})

test('the drivers of MariaDB and PostgreSQL check the certificate unless they are told not to', (t) => {
  t.is(read('jdbc:mariadb://db/a?useSsl=true').tlsMode, 'verify-full')
  t.is(read('jdbc:mariadb://db/a?useSsl=true&trustServerCertificate=true').tlsMode, 'require')
  t.is(read('jdbc:postgresql://db/a?ssl=true').tlsMode, 'verify-full')
  t.is(read('jdbc:postgresql://db/a?ssl=true&sslfactory=org.postgresql.ssl.NonValidatingFactory').tlsMode, 'require')
})

test('the port of a URL also counts for the folder of a socket', (t) => {
  for (const rest of ['localhost:5433/a?host=/run/pg', ':5433/a?host=/run/pg', 'db:2/a?host=/run/pg&port=5433'])
    t.deepEqual(read(`postgres://me@${rest}`).servers, [{ host: '/run/pg', port: 5433 }], rest)
})
