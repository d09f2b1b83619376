// `fastify-seata migrate`: creates and updates the client's tables and triggers in the database of an application.
import { Option } from 'commander'
import { checkDatabase, type Findings } from '../client/at/migration.ts'
import { databaseOf } from '../client/databases/databases.ts'
import { OWN_TABLES } from '../client/databases/own-tables.ts'
import { type MigrateOptions, migrate, migrationSql } from '../client/instance/migrate.ts'
import { checkXa } from '../client/xa/check.ts'
import { type Format, formatOption, isPostgres, printFindings, scriptOf, withPool } from './common/app-database.ts'
import type { Command, Context } from './common/command.ts'
import { plain, type Terminal } from './common/terminal.ts'

const HELP =
  'Creates and updates the tables and triggers that the client for Node.js needs in the database of a service. Run this command after your own migrations. You can safely run it more than once.'

const LOSES_INSERT_ID =
  'With any trigger, the server reports a wrong insertId for a statement that calls LAST_INSERT_ID(expr), as the upserts of ORMs do. Only pools from seata.at() repair that. If another program relies on this id, that rules AT out for these tables'

type Flags = { mode: MigrateOptions['mode']; print?: boolean; format?: Format; adaptTriggers?: boolean }

export function defineMigrate(command: Command, { terminal }: Context): void {
  command
    .description(HELP)
    .example('migrate postgres://app@db/shop --mode xa')
    .argument('<url>', 'the URL of the database')
    .argument('[tables...]', 'the tables that get triggers (default: all tables whose changes can be undone)')
    .addOption(
      new Option(
        '--mode <mode>',
        'required. Only "at" adds triggers. "tcc" creates the tables for TCC actions, saga steps, messages and idempotency keys. "xa" also checks that the database is fit for XA'
      )
        .choices(['at', 'xa', 'tcc'])
        .makeOptionMandatory()
    )
    .option('--print', 'print the SQL, and change nothing')
    .addOption(formatOption().implies({ print: true }))
    .option('--adapt-triggers', 'also change your own triggers, so that they do not fire in a rollback')
    .action((url: string, names: string[], { mode, print, format, adaptTriggers }: Flags) =>
      withPool(url, async (pool) => {
        const options = { mode, tables: names.length > 0 ? names : undefined, adaptTriggers }
        if (print) return terminal.print(scriptOf(url, await migrationSql(pool, options), format))
        await migrate(pool, options)
        if (mode === 'xa') {
          for (const warning of await checkXa(databaseOf(pool))) terminal.print(`WARNING    ${warning}`)
          terminal.print('The database is ready for XA')
        } else if (mode === 'tcc') terminal.print("The client's tables are ready, and no triggers were added")
        else printAt(terminal, await checkDatabase(pool), url)
        if (!isPostgres(url)) terminal.print(`Tell your migration tool to ignore: ${OWN_TABLES.join(', ')}`)
      })
    )
}

function printAt(terminal: Terminal, findings: Findings, url: string): void {
  printFindings(terminal, findings)
  const names = findings.withTriggers
  if (names.length === 0) return
  terminal.print(plain(`These tables have the triggers of AT mode: ${names.join(', ')}`))
  terminal.print(
    'If no service uses AT, apply the SQL from "fastify-seata at-sql URL --remove", and use --mode tcc or xa'
  )
  if (!isPostgres(url)) terminal.print(`WARNING    ${LOSES_INSERT_ID}`)
}
