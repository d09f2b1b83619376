// `fastify-seata fence-sql`: prints the SQL for the table of the fence.

import { fenceSql } from '../client/branches/fence/table.ts'
import { tablesSql } from '../client/branches/tables.ts'
import type { Dialect } from '../client/databases/database.ts'
import type { Command, Context } from './common/command.ts'

const HELP =
  'Prints the SQL that creates the table "tcc_fence_log". TCC actions and saga steps record their progress in this table, so that a repeated call does not take effect twice. For MariaDB, choose "mysql".'

export function defineFenceSql(command: Command, { terminal }: Context): void {
  command
    .description(HELP)
    .example('fence-sql postgres')
    .argument('<database>', 'postgres or mysql')
    .option(
      '--all',
      'also print the SQL for the tables that the Node.js client needs for "afterCommit", "keepResult" and idempotency keys'
    )
    .action((database: Dialect, { all }: { all?: boolean }) =>
      terminal.print(all ? tablesSql(database).join('\n\n') : fenceSql(database))
    )
}
