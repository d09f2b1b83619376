// Every command takes a database as Seata's users have it: as a JDBC URL, or in the settings of Seata's server.
import { join } from 'node:path'
import { createCertificate } from '../plugin/security/tls/certificates.ts'
import { runCommand } from '../support/command.ts'
import { runSql } from '../support/databases.ts'
import { longUnless } from '../support/long-test.ts'
import { ServerProcess } from '../support/processes.ts'
import { SqlServer } from '../support/sql-server.ts'

const run = async (...words: string[]) => (await runCommand(words)).join('\n')

for (const product of ['MariaDB', 'PostgreSQL'] as const) {
  longUnless(product === 'MariaDB')(`${product}: kv-check, backup, restore and migrate`, async (t) => {
    const server = await SqlServer.start(t, product)
    const isPostgres = product === 'PostgreSQL'
    const jdbc = (name: string) =>
      isPostgres
        ? `jdbc:postgresql://127.0.0.1:${server.port}/${name}?user=postgres&currentSchema=app`
        : `jdbc:mysql://127.0.0.1:${server.port}/${name}?user=root&useSSL=true&rewriteBatchedStatements=true`
    for (const name of ['seata', 'restored', 'shop']) await server.createDatabase(name)
    t.regex(await run('kv-check', '--kv', jdbc('seata')), /promises are kept\.$/)

    const coordinator = new ServerProcess(t, ['start', '--kv', jdbc('seata'), '--port', '0', '--http-port', '0'])
    await coordinator.ready()
    const settings = server.file(
      'application.yml',
      JSON.stringify({ seata: { store: { mode: 'db', db: { url: jdbc('seata') } } } })
    )
    const file = join(server.folder, 'backup')
    const [id] = /store id [\w-]+/.exec(await run('backup', file, '--config', settings))!
    await coordinator.kill('SIGKILL')
    t.regex(await run('restore', file, '--kv', jdbc('restored')), /only wanted to test.*Restored/s)
    t.regex(await run('backup', `${file}2`, '--kv', jdbc('restored')), new RegExp(id))

    const create = isPostgres ? 'CREATE SCHEMA app; CREATE TABLE app.stock' : 'CREATE TABLE stock'
    await runSql(server.url('shop'), `${create} (id int PRIMARY KEY)`)
    t.regex(await run('migrate', jdbc('shop'), '--mode', 'at'), /1 of 1 tables are ready/)
    await t.throwsAsync(run('at-check', `${jdbc('shop')}&sslmode=require`), { message: /does not support/ })
    await server.restartWithTls(createCertificate())
    t.regex(await run('at-check', `${jdbc('shop')}&sslmode=require`), /1 of 1 tables are ready/)
    await t.throwsAsync(run('at-check', `${jdbc('shop')}&sslmode=verify-full`), { message: /certificate/ })
  })
}
