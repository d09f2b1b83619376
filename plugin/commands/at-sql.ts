// `fastify-seata at-sql`: prints the SQL that prepares a database for automatic rollback.
import { createRequire } from 'node:module'
import { redacted } from '../../tc-core/base/secrets.ts'
import { atRemovalSql, atSql } from '../client/at/migration.ts'
import type { DatabasePool } from '../client/databases/database.ts'
import { invalid } from '../system/invalid.ts'
import type { Command, Context } from './common/command.ts'

const HELP = `fastify-seata at-sql URL [TABLE…]     prints the SQL for automatic rollback: undo_log and the triggers

URL is postgres://… or mysql://…. It is only read, with the package pg or mysql2 of the current folder.
Without names, all tables that can be undone get triggers.`

const CONNECT_TIMEOUT_MS = 10_000

export function defineAtSql(command: Command, { terminal }: Context): void {
  command
    .description(HELP)
    .argument('<url>', 'the URL of the database')
    .argument('[tables...]')
    .option('--remove', 'print the SQL that removes the triggers')
    .action(async (url: string, tables: string[], { remove }: { remove?: boolean }) => {
      if (remove && tables.length > 0) throw invalid('--remove removes all triggers, and takes no names')
      const isPostgres = /^postgres(ql)?:\/\//.test(url)
      if (!isPostgres && !/^(mysql|mariadb):\/\//.test(url))
        throw invalid('the URL must begin with postgres:// or mysql://')
      let pool: Pool | undefined
      try {
        pool = isPostgres
          ? new (load('pg').Pool)({ connectionString: url, connectionTimeoutMillis: CONNECT_TIMEOUT_MS })
          : load('mysql2/promise').createPool({ uri: url, connectTimeout: CONNECT_TIMEOUT_MS })
        const statements = await (remove ? atRemovalSql(pool) : atSql(pool, tables.length > 0 ? tables : undefined))
        terminal.print(statements.map(isPostgres ? (sql) => `${sql};` : forMysqlClient).join('\n\n'))
      } catch (error) {
        const { message, code } = error as NodeJS.ErrnoException
        throw invalid(redacted(message || String(code), [URL.parse(url)?.password ?? '']))
      } finally {
        await pool?.end()
      }
    })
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
