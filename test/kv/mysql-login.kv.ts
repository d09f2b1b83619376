// Without TLS, MySQL 8 needs a key for the first login with a password. MYSQLD is the path of its server.
import { withPool } from '../../plugin/commands/common/app-database.ts'
import { openStorage } from '../../tc-core/storage/open.ts'
import { skipUnless } from '../support/skip.ts'
import { SqlServer } from '../support/sql-server.ts'

const mysqlTest = skipUnless(process.env.MYSQLD, 'needs MYSQLD')

mysqlTest('MySQL: a first login without TLS works through a socket, or if the URL allows it', async (t) => {
  const server = await SqlServer.start(t, 'MySQL')
  const root = await server.createDatabase('shop')
  await server.sql("CREATE USER shop IDENTIFIED BY 'secret'; GRANT ALL ON shop.* TO shop")
  const [[{ path }]] = (await withPool(root, (pool) => pool.query('SELECT @@socket AS path'))) as [[{ path: string }]]
  const url = `mysql://shop:secret@127.0.0.1:${server.port}/shop?`
  const allowed = 'allowPublicKeyRetrieval=true'
  const store = async (query: string) => (await openStorage(url + query)).close()
  const command = (url: string) => withPool(url, (pool) => pool.query('SELECT 1'))

  await t.throwsAsync(store('useSSL=false'), { message: /add allowPublicKeyRetrieval=true to the URL/ })
  for (const logIn of [
    () => store(`useSSL=false&${allowed}`),
    () => store(`host=${path}`),
    () => command(`jdbc:${url}useSSL=false&${allowed}`),
    () => command(url + allowed)
  ]) {
    // Makes the server forget earlier logins, as a restart does.
    await server.sql('FLUSH PRIVILEGES')
    await t.notThrowsAsync(logIn, String(logIn))
  }
})
