// `fastify-seata store-sql`: prints the SQL for the table of a store.

import { mysqlSql } from '../../tc-core/storage/sql/mysql.ts'
import { postgresSql } from '../../tc-core/storage/sql/postgres.ts'
import { invalid } from '../system/invalid.ts'
import type { Command, Context } from './common/command.ts'

const HELP = `fastify-seata store-sql postgres|mysql [USER]     prints the SQL that creates the table of the store, and lets USER use it

It is needed only if that user may not create tables. The default user is seata. mysql is also for MariaDB.`

export function defineStoreSql(command: Command, { terminal }: Context): void {
  command
    .description(HELP)
    .argument('<database>', 'postgres or mysql')
    .argument('[user]', 'the user in the URL of the store', 'seata')
    .action((database: string, user: string) => {
      if (database !== 'postgres' && database !== 'mysql') throw invalid('the database must be postgres or mysql')
      if (/['"\\]/.test(user)) throw invalid('the user must have no quotes or backslashes')
      terminal.print(database === 'mysql' ? mysqlSql(user) : postgresSql(user))
    })
}
