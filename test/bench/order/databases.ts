// The database servers of the order benchmark, which flush every commit, and what they can tell about their work.
import { SqlServer } from '../../support/sql-server.ts'

export type Product = 'PostgreSQL' | 'MySQL'

export const ITEMS = 10_000

const SETTINGS = {
  PostgreSQL: [
    '--max-prepared-transactions=200',
    '--max-connections=600',
    // A checkpoint would slow whichever side has its turn.
    '--checkpoint-timeout=1h',
    '--max-wal-size=8GB',
    // It counts nothing until `startCounting`.
    '--shared-preload-libraries=pg_stat_statements'
  ],
  MySQL: ['--max-connections=600', '--transaction-isolation=READ-COMMITTED']
}

const items = Array.from({ length: ITEMS }, (_, id) => `(${id}, 0)`)

export const SCHEMA = `CREATE TABLE stock (id INT PRIMARY KEY, free INT NOT NULL);
  CREATE TABLE orders (id BIGINT PRIMARY KEY, item INT NOT NULL);
  CREATE TABLE steps (id BIGINT PRIMARY KEY, state INT NOT NULL);
  INSERT INTO stock VALUES ${items}`

export async function startDatabase(product: Product, env: NodeJS.ProcessEnv): Promise<SqlServer> {
  const server = await SqlServer.launch(product, { settings: SETTINGS[product], env })
  if (product === 'PostgreSQL') await server.set('compute_query_id', 'off')
  return server
}

async function numberOf(server: SqlServer, postgres: string, mysqlStatus: string): Promise<number> {
  if (server.dialect === 'postgres') return Number((await server.sql(`SELECT ${postgres} AS n`))[0].n)
  return Number((await server.sql(`SHOW GLOBAL STATUS LIKE '${mysqlStatus}'`))[0].Value)
}

/** Counting slows PostgreSQL, so it starts after the timed rounds. */
export async function startCounting(server: SqlServer): Promise<void> {
  if (server.dialect !== 'postgres') return
  await server.sql('CREATE EXTENSION pg_stat_statements')
  await server.set('compute_query_id', 'on')
}

/** What each call of `statementsOf` adds. MySQL also counts the end of its connection. */
export const STATEMENTS_OF_ASKING = { postgres: 1, mysql: 2 }

/** All statements so far. */
export function statementsOf(server: SqlServer): Promise<number> {
  return numberOf(server, '(SELECT sum(calls) FROM pg_stat_statements(false))', 'Questions')
}

/** The length of PostgreSQL's write-ahead log, or of MySQL's redo log. */
export function logBytesOf(server: SqlServer): Promise<number> {
  return numberOf(server, "pg_current_wal_insert_lsn() - '0/0'", 'Innodb_redo_log_current_lsn')
}

export async function preparedAt(server: SqlServer): Promise<number> {
  return (await server.sql(server.dialect === 'postgres' ? 'SELECT gid FROM pg_prepared_xacts' : 'XA RECOVER')).length
}
