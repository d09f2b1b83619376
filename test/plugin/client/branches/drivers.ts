// The databases and pools that the tests of the fence run on. MySQL is among them if MYSQLD is the path of its server.
import test, { type ExecutionContext } from 'ava'
import mysqlCallbacks from 'mysql2'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { fenceSql } from '../../../../plugin/client/branches/fence/table.ts'
import { type DatabaseServer, runSql, startMariaDb, startMySql, startPostgres } from '../../../support/databases.ts'

/** What all drivers have in common. */
export interface Queryable {
  query(sql: string): Promise<unknown>
}

export interface TestDatabase {
  readonly dialect: 'postgres' | 'mysql'
  readonly url: string
  /** Opens a pool, which is closed at the end of the test. */
  pool(size?: number): any
  /** On a connection of its own. */
  sql(text: string): Promise<any[]>
  /** What handlers have written with `note`, and committed. */
  notes(): Promise<string[]>
  /** Of the rows in the fence, by branch id. */
  statuses(): Promise<number[]>
  /** Whether a statement waits for a lock. */
  isBlocked(): Promise<boolean>
}

/** Sends a statement past the check of the handler's connection. */
export function unguarded(client: unknown, sql: string): Promise<unknown> {
  return Object.getPrototypeOf(client).query.call(client, sql)
}

export function dropFence({ dialect }: TestDatabase): string {
  return dialect === 'postgres' ? 'DROP TABLE seata.tcc_fence_log CASCADE' : 'DROP TABLE tcc_fence_log'
}

export function note(client: unknown, text: string): Promise<unknown> {
  return (client as Queryable).query(`INSERT INTO notes (note) VALUES ('${text}')`)
}

const servers = new Map<string, Promise<DatabaseServer>>()
const { MYSQLD } = process.env

const promisePool = (uri: string, connectionLimit: number) => mysql.createPool({ uri, connectionLimit })
const DRIVERS = [
  [
    'PostgreSQL',
    'pg',
    startPostgres,
    (connectionString: string, max: number) => new pg.Pool({ connectionString, max })
  ],
  ['MariaDB', 'mysql2/promise', startMariaDb, promisePool],
  [
    'MariaDB',
    'mysql2',
    startMariaDb,
    (uri: string, connectionLimit: number) => mysqlCallbacks.createPool({ uri, connectionLimit })
  ],
  ...(MYSQLD ? [['MySQL', 'mysql2/promise', () => startMySql(MYSQLD), promisePool] as const] : [])
] as const

test.after.always(async () => {
  await Promise.allSettled([...servers.values()].map(async (server) => (await server).stop()))
})

/** Declares the test once for each driver, or for those of one dialect. Each gets a database of its own, with the tables `tcc_fence_log` and `notes`. */
export function databaseTest(
  title: string,
  run: (t: ExecutionContext, database: TestDatabase) => Promise<void>,
  only?: TestDatabase['dialect']
): void {
  for (const [name, driver, start, createPool] of DRIVERS) {
    const dialect = driver === 'pg' ? 'postgres' : 'mysql'
    if (only && only !== dialect) continue
    test.serial(`${name}, ${driver}: ${title}`, async (t) => {
      if (!servers.has(name)) servers.set(name, start())
      const url = await (await servers.get(name)!).createDatabase()
      const sql = (text: string) => runSql(url, text)
      await sql(`${fenceSql(dialect)} CREATE TABLE notes (id SERIAL PRIMARY KEY, note VARCHAR(200) NOT NULL)`)
      await run(t, {
        dialect,
        url,
        sql,
        pool(size = 8) {
          const pool: any = createPool(url, size)
          t.teardown(() => (pool.promise?.() ?? pool).end())
          return pool
        },
        notes: async () => (await sql('SELECT note FROM notes ORDER BY id')).map((row) => row.note),
        statuses: async () =>
          (await sql('SELECT status FROM tcc_fence_log ORDER BY branch_id')).map((row) => row.status),
        isBlocked: async () =>
          dialect === 'postgres'
            ? (await sql('SELECT 1 FROM pg_locks WHERE NOT granted')).length > 0
            : (await sql("SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_current_waits'"))[0].Value > 0
      })
    })
  }
}

export const postgresTest = (title: string, run: Parameters<typeof databaseTest>[1]) =>
  databaseTest(title, run, 'postgres')
