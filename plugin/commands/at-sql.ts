// `fastify-seata at-sql`: prints the SQL that prepares a database for automatic rollback. `at-check` tells whether it is prepared.
import { createRequire } from 'node:module'
import { redacted } from '../../tc-core/base/secrets.ts'
import type { MigrationOptions } from '../client/at/common/engine.ts'
import { atRemovalSql, atSql, checkDatabase } from '../client/at/migration.ts'
import type { DatabasePool } from '../client/databases/database.ts'
import { invalid } from '../system/invalid.ts'
import type { Command, Context } from './common/command.ts'
import { plain } from './common/terminal.ts'

const HELP = `fastify-seata at-sql URL [TABLE…]     prints the SQL for automatic rollback: undo_log and the triggers

URL is postgres://… or mysql://…. It is only read, with the package pg or mysql2 of the current folder.
Without names, all tables that can be undone get triggers.`

const CHECK_HELP = `fastify-seata at-check URL [TABLE…]     lists the tables that global transactions can write, and what the others need

Log in as the application does. The exit code is 0 if all tables, or all named ones, are ready, and 1 if not.`

const ERROR_1419 = `-- Error 1419 means that the server has a binary log, and lets only its administrator create triggers.
-- Then set log_bin_trust_function_creators = 1; a hosted database has it among its parameters.`

const CONNECT_TIMEOUT_MS = 10_000

export function defineAtSql(command: Command, { terminal }: Context): void {
  command
    .description(HELP)
    .argument('<url>', 'the URL of the database')
    .argument('[tables...]')
    .option('--remove', 'print the SQL that removes the triggers')
    .option('--adapt-triggers', 'also change your own triggers, so that they do not fire in a rollback')
    .option('--changed-only', 'print only the triggers that are missing or outdated')
    .action(async (url: string, tables: string[], { remove, ...options }: MigrationOptions & { remove?: boolean }) => {
      if (remove && tables.length > 0) throw invalid('--remove removes all triggers, and takes no names')
      const statements = await withPool(url, (pool) =>
        remove ? atRemovalSql(pool) : atSql(pool, tables.length > 0 ? tables : undefined, options)
      )
      const printed = isPostgres(url)
        ? statements.map((sql) => `${sql};`)
        : [ERROR_1419, ...statements.map(forMysqlClient)]
      terminal.print(printed.join('\n\n'))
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
      for (const { name, problem } of tables)
        terminal.print(plain(problem ? `NOT READY  ${name}: ${problem}` : `ready      ${name}`))
      for (const warning of warnings) terminal.print(plain(`WARNING    ${warning}`))
      const ready = tables.filter(({ problem }) => !problem).length
      terminal.print(`${ready} of ${tables.length} tables are ready`)
      if (ready < tables.length) terminal.fail?.(1)
    })
}

const isPostgres = (url: string) => /^postgres(ql)?:\/\//.test(url)

async function withPool<T>(url: string, work: (pool: Pool) => Promise<T>): Promise<T> {
  if (!isPostgres(url) && !/^(mysql|mariadb):\/\//.test(url))
    throw invalid('the URL must begin with postgres:// or mysql://')
  let pool: Pool | undefined
  try {
    pool = isPostgres(url)
      ? new (load('pg').Pool)({ connectionString: url, connectionTimeoutMillis: CONNECT_TIMEOUT_MS })
      : load('mysql2/promise').createPool({ uri: url, connectTimeout: CONNECT_TIMEOUT_MS })
    return await work(pool)
  } catch (error) {
    const { message, code } = error as NodeJS.ErrnoException
    throw invalid(redacted(message || String(code), [URL.parse(url)?.password ?? '']))
  } finally {
    await pool?.end()
  }
}

/** Its command-line client would end a trigger at the first semicolon. */
function forMysqlClient(sql: string): string {
  return sql.includes(';') ? `DELIMITER //\n${sql} //\nDELIMITER ;` : `${sql};`
}

type Pool = DatabasePool & { end(): Promise<void> }

/** The drivers are optional, and this command may be installed elsewhere than the application. */
function load(name: string): { Pool: new (options: object) => Pool; createPool(options: object): Pool } {
  const require = createRequire(import.meta.url)
  try {
    return require(require.resolve(name, { paths: [process.cwd(), import.meta.dirname] }))
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'MODULE_NOT_FOUND') throw error
    throw new Error(`the driver is not installed in this folder: npm install ${name.split('/')[0]}`)
  }
}
