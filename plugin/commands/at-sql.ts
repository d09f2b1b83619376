// `fastify-seata at-sql`: prints the SQL that prepares a database for automatic rollback. `at-check` tells whether it
// is prepared.

import type { MigrationOptions } from '../client/at/common/engine.ts'
import { atRemovalSql, atSql, checkDatabase } from '../client/at/migration.ts'
import { invalid } from '../system/invalid.ts'
import { type Format, formatOption, printFindings, scriptOf, withPool } from './common/app-database.ts'
import type { Command, Context } from './common/command.ts'

const HELP =
  'Prints the SQL that creates the table "undo_log" and the triggers for automatic rollback (AT). The command only reads the database.'

const CHECK_HELP =
  'Checks whether each table is ready for automatic rollback (AT mode). If a table is not ready, the command explains what to fix. In the URL, give the database user that your service uses. The exit code is 1 if a table is not ready.'

type Options = MigrationOptions & { remove?: boolean; format?: Format }

export function defineAtSql(command: Command, { terminal }: Context): void {
  command
    .description(HELP)
    .example('at-sql postgres://app@db/shop stock orders')
    .argument('<url>', 'the URL of the database')
    .argument('[tables...]', 'the tables that get triggers (default: all tables whose changes can be undone)')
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
    .example('at-check postgres://app@db/shop')
    .argument('<url>', 'the URL of the database')
    .argument('[tables...]', 'the tables to check (default: all)')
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
