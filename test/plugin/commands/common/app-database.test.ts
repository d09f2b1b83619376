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
