// `fastify-seata at-sql`: prints the SQL that prepares a database for automatic rollback. `at-check` tells whether it is prepared.

import type { MigrationOptions } from '../client/at/common/engine.ts'
import { atRemovalSql, atSql, checkDatabase } from '../client/at/migration.ts'
import { invalid } from '../system/invalid.ts'
import { type Format, formatOption, printFindings, scriptOf, withPool } from './common/app-database.ts'
import type { Command, Context } from './common/command.ts'

const HELP = `fastify-seata at-sql URL [TABLE…]     prints the SQL for automatic rollback: undo_log and the triggers

URL is postgres://… or mysql://…. It is only read, with the package pg or mysql2 of the current folder.
Without names, all tables that can be undone get triggers.`

const CHECK_HELP = `fastify-seata at-check URL [TABLE…]     lists the tables that global transactions can write, and what the others need

Log in as the application does. The exit code is 0 if all tables, or all named ones, are ready, and 1 if not.`

type Options = MigrationOptions & { remove?: boolean; format?: Format }

export function defineAtSql(command: Command, { terminal }: Context): void {
  command
    .description(HELP)
    .argument('<url>', 'the URL of the database')
    .argument('[tables...]')
    .option('--remove', 'print the SQL that removes the triggers')
    .option('--adapt-triggers', 'also change your own triggers, so that they do not fire in a rollback')
    .option('--changed-only', 'print only the triggers that are missing or outdated')
    .addOption(formatOption())
    .action(async (url: string, tables: string[], { remove, format, ...options }: Options) => {
      if (remove && tables.length > 0) throw invalid('--remove removes all triggers, and takes no names')
      const statements = await withPool(url, (pool) =>
        remove ? atRemovalSql(pool) : atSql(pool, tables.length > 0 ? tables : undefined, options)
      )
      terminal.print(scriptOf(url, statements, format))
    })
}

export function defineAtCheck(command: Command, { terminal }: Context): void {
  command
    .description(CHECK_HELP)
    .argument('<url>', 'the URL of the database')
    .argument('[tables...]')
    .action(async (url: string, names: string[]) => {
      const { tables: all, warnings } = await withPool(url, checkDatabase)
      const isNamed = (name: string, given: string) =>
        `.${name.replace(/["`]/g, '')}`.endsWith(`.${given}`) || name === given
      // Several schemas may have a table of that name.
      const named = names.flatMap((given) => {
        const found = all.filter(({ name }) => isNamed(name, given))
        return found.length > 0
          ? found
          : { name: given, problem: 'it does not exist, or has no triggers and is not in the search path' }
      })
      const tables = names.length > 0 ? named : all
      printFindings(terminal, { tables, warnings })
      if (tables.some(({ problem }) => problem)) terminal.fail?.(1)
    })
}
