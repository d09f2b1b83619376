// Servers with the settings of Seata's modes db and redis never grant rows from a store of their own by accident.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { parseSqlUrl } from '../../../../tc-core/storage/sql/url.ts'
import { startApp } from '../../../support/app.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { eventually } from '../../../support/eventually.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { readText } from './read.ts'

const DATABASE =
  'store.db.url=jdbc:mysql://db:3306/seata?useSSL=true&requireSSL=true\nstore.db.user=me\nstore.db.password=p@ss/w?rd%41'
const PUBLIC = { args: ['--host', '0.0.0.0'] }

test('the database of the file becomes the store of peers, and its password is not logged', (t) => {
  const { config, warnings, result } = readText(t, `store.mode=db\n${DATABASE}`, PUBLIC)
  t.like(config, { peers: true, needsSharedStore: false })
  t.like(parseSqlUrl(String(config.kv), 1), {
    user: 'me',
    password: 'p@ss/w?rd%41',
    database: 'seata',
    tlsMode: 'require'
  })
  t.deepEqual(warnings, [])
  t.notRegex(JSON.stringify([result.given, result.notes]), /p(@|%40)ss/)
})

test('with a shared store that cannot be used, a server serves only its own machine, unless kv is given', (t) => {
  const cases = {
    'store.mode=redis': /Redis loses/,
    'store.mode=db\nstore.db.url=jdbc:oracle:thin:@db:1521:x': /no server of MySQL/,
    'store.mode=db\nstore.db.url=jdbc:mysql://db/a?trustCertificateKeyStoreUrl=x': /not supported/,
    [`store.mode=db\n${DATABASE}\nstore.publicKey=x`]: /encrypted/
  }
  for (const [text, why] of Object.entries(cases)) {
    for (const args of [PUBLIC.args, ['--registry', 'redis://registry']])
      t.regex(
        t.throws(() => readText(t, text, { args }), { code: 'SEATA_OPTION_INVALID', message: why }).message,
        /Set --kv/
      )
    t.like(readText(t, text).config, { kv: 'sqlite:./data', needsSharedStore: true })
    t.like(readText(t, text, { args: [...PUBLIC.args, '--kv', 'sqlite:x'] }).config, { needsSharedStore: false })
  }
})

slowTest('a folder that holds a store stays in use, and is an open problem', async (t) => {
  const folder = temporaryDirectory(t)
  writeFileSync(join(folder, 'seata.db'), '')
  const { config, warnings } = readText(t, `store.lock.mode=db\nstore.file.dir=${folder}\n${DATABASE}`, PUBLIC)
  const options = { kv: `sqlite:${folder}`, needsSharedStore: true }
  t.like(config, options)
  t.regex(
    warnings.join(),
    /already holds a store.* --kv 'mysql:\/\/me:PASSWORD@db:3306\/seata\?useSSL=true&requireSSL=true&verifyServerCertificate=false'/
  )
  const { app } = await startApp(t, options)
  await eventually(async () => (await app.inject('/api/v1/problems')).body.includes('store-unshared'), 'the problem')
})

test("Seata's time for a stop is taken, except for its old default", (t) => {
  t.deepEqual(
    [20, 0, 3].map((wait) => readText(t, `transport.shutdown.wait=${wait}`).config.shutdownWait),
    [20, 0, 13]
  )
})
