// `fastify-seata store-sql`: prints the SQL for the table of a store.

import { mysqlSql } from '../../tc-core/storage/sql/mysql.ts'
import { postgresSql } from '../../tc-core/storage/sql/postgres.ts'
import { invalid } from '../system/invalid.ts'
import type { Command, Context } from './common/command.ts'

const HELP =
  'Prints the SQL that creates the coordinator\'s table and grants a database user access to that table. You need this command only if the coordinator\'s database user is not allowed to create tables. For MariaDB, choose "mysql".'

export function defineStoreSql(command: Command, { terminal }: Context): void {
  command
    .description(HELP)
    .example('store-sql postgres seata')
    .argument('<database>', 'postgres or mysql')
    .argument('[user]', 'the user in the URL of the store', 'seata')
    .action((database: string, user: string) => {
      if (database !== 'postgres' && database !== 'mysql') throw invalid('the database must be postgres or mysql')
      if (/['"\\]/.test(user)) throw invalid('the user must have no quotes or backslashes')
      terminal.print(database === 'mysql' ? mysqlSql(user) : postgresSql(user))
    })
}
