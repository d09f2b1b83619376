// `fastify-seata fence-sql`: prints the SQL for the table of the fence.

import { fenceSql } from '../client/branches/fence/table.ts'
import type { Dialect } from '../client/databases/database.ts'
import type { Command, Context } from './common/command.ts'

const HELP = `fastify-seata fence-sql postgres|mysql     prints the SQL that creates the table tcc_fence_log

TCC actions and saga steps need it in their database. mysql is also for MariaDB.`

export function defineFenceSql(command: Command, { terminal }: Context): void {
  command
    .description(HELP)
    .argument('<database>', 'postgres or mysql')
    .action((database: Dialect) => terminal.print(fenceSql(database)))
}
