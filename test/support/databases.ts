// The database of an application, for the tests of one file. It does not flush its commits, which makes them faster.
import { SqlServer } from './sql-server.ts'

export { runSql } from './sql-server.ts'

export type DatabaseServer = Pick<SqlServer, 'dialect' | 'port' | 'createDatabase' | 'bouncer' | 'stop'>

const NO_FLUSH = '--innodb-flush-log-at-trx-commit=0'

export function startPostgres(): Promise<DatabaseServer> {
  return SqlServer.launch('PostgreSQL', {
    settings: ['-F', '--max-prepared-transactions=200', '--max-connections=200']
  })
}

export function startMariaDb(): Promise<DatabaseServer> {
  return SqlServer.launch('MariaDB', { settings: [NO_FLUSH, '--skip-name-resolve'] })
}

export function startMySql(mysqld: string): Promise<DatabaseServer> {
  // With one cache, all sessions use the same compiled triggers. Otherwise only every sixteenth does.
  return SqlServer.launch('MySQL', { mysqld, settings: [NO_FLUSH, '--skip-log-bin', '--table-open-cache-instances=1'] })
}
