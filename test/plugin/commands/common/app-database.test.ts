// The commands for an application's database read a password as the stores do. A pool connects only for a query.
import test from 'ava'
import pg from 'pg'
import { withPool } from '../../../../plugin/commands/common/app-database.ts'

const settingsOf = (url: string) =>
  withPool(url, async (pool: any) => pool.pool?.config.connectionConfig ?? new pg.Client(pool.options))

for (const scheme of ['postgres', 'mysql'])
  test(`the driver of ${scheme} gets the same password with and without encoding`, async (t) => {
    for (const password of ['p@ss', 'p#ss', 'p%ss', 'p/ss', 'p?ss', '12/34', 'p@s#s'])
      for (const written of [password, encodeURIComponent(password)]) {
        const found = await settingsOf(`${scheme}://u:${written}@h:1/db`)
        t.deepEqual([found.user, found.password, found.host, found.port, found.database], ['u', password, 'h', 1, 'db'])
      }
    t.is((await settingsOf(`${scheme}://u:p@h/my@db`)).database, 'my@db')
    await t.throwsAsync(settingsOf(`${scheme}://u:hush`), { message: /^(?!.*hush).*password with a #/ })
  })

test('a parameter that protects the connection works or is refused, also if the driver would ignore it', async (t) => {
  for (const [scheme, name] of [
    ['postgres', 'require_auth'],
    ['postgres', 'krbsrvname'],
    ['postgres', 'gssencmode'],
    ['mysql', 'authenticationPlugins']
  ])
    await t.throwsAsync(settingsOf(`${scheme}://u:hush@127.0.0.1:1/db?${name}=require`), {
      message: /is not supported/
    })
  for (const url of ['mysql://u:hush@h/db?ssl-mode=VERIFY_IDENTITY', 'postgres://u:hush@h/db?sslaccept=strict'])
    t.like(await settingsOf(url), { password: 'hush', ssl: { rejectUnauthorized: true } })
  const own = await settingsOf('postgres://u:hush@h/db?sslmode=no-verify&gssencmode=disable&application_name=shop')
  t.like(own.connectionParameters, { application_name: 'shop', ssl: { rejectUnauthorized: false } })
})
