// A coordinator, a client and a real database with automatic rollback. MySQL is among the databases if MYSQLD is the path of its server.
import test, { type ExecutionContext } from 'ava'
import mysql from 'mysql2/promise'
import pg from 'pg'
import type { AtOptions } from '../../../../plugin/client/at/definitions.ts'
import { atSql } from '../../../../plugin/client/at/migration.ts'
import type { Dialect } from '../../../../plugin/client/databases/database.ts'
import { type App, startApp } from '../../../support/app.ts'
import { type DatabaseServer, runSql, startMariaDb, startMySql, startPostgres } from '../../../support/databases.ts'
import { eventually } from '../../../support/eventually.ts'
import { longTest, longUnless } from '../../../support/long-test.ts'
import { startClient, type TestClient } from '../../../support/node-client.ts'

interface Driver {
  readonly name: string
  readonly dialect: Dialect
  start(): Promise<DatabaseServer>
  /** With promises. */
  pool(url: string, size: number): any
  /** Every table of the test, in a text that shows each byte of each value. */
  dump(url: string): Promise<string>
}

const DRIVERS: Driver[] = [
  {
    name: 'PostgreSQL',
    dialect: 'postgres',
    start: startPostgres,
    pool: (connectionString, max) => new pg.Pool({ connectionString, max }),
    async dump(url) {
      const tables = await runSql(
        url,
        `SELECT oid::regclass::text AS name FROM pg_class WHERE relkind = 'r' AND relname <> 'undo_log'
         AND relnamespace::regnamespace::text NOT IN ('seata', 'pg_catalog', 'information_schema') ORDER BY 1`
      )
      // The binary form does not depend on the texts that the product uses.
      const rows = tables.map(
        ({ name }, i) => `SELECT ${i} || ' ' || encode(record_send(t.*), 'hex') AS line FROM ONLY ${name} t`
      )
      return (await runSql(url, `${rows.join(' UNION ALL ')} ORDER BY 1`)).map(({ line }) => line).join('\n')
    }
  },
  mysqlDriver('MariaDB', startMariaDb),
  ...(process.env.MYSQLD ? [mysqlDriver('MySQL', () => startMySql(process.env.MYSQLD!))] : [])
]

function mysqlDriver(name: string, start: Driver['start']): Driver {
  return {
    name,
    dialect: 'mysql',
    start,
    pool: (uri, connectionLimit) => mysql.createPool({ uri, connectionLimit }),
    async dump(uri) {
      const connection = await mysql.createConnection({ uri, rowsAsArray: true, dateStrings: true, jsonStrings: true })
      const rowsOf = async (sql: string) => (await connection.execute<any[]>(sql))[0]
      await connection.query("SET time_zone = '+00:00'")
      const columns = await rowsOf(`SELECT table_name, column_name, data_type FROM information_schema.columns
        WHERE table_schema = DATABASE() AND table_name <> 'undo_log' ORDER BY 1, 2`)
      const lines: string[] = []
      for (const [table, own] of Map.groupBy(columns, ([table]) => table)) {
        // Floating-point numbers come in their binary form, which does not depend on the texts that the product uses.
        const values = own.map(([, column, type]) => {
          const id = mysql.escapeId(column, true)
          if (/float|double/.test(type)) return id
          return /enum|set/.test(type) ? `CONCAT(${id} + 0)` : `HEX(CAST(${id} AS BINARY))`
        })
        const rows = await rowsOf(`SELECT ${values} FROM ${mysql.escapeId(table, true)}`)
        for (const row of rows)
          lines.push(`${table} ${row.map((one: unknown) => (Object.is(one, -0) ? '-0' : `${one}`))}`)
      }
      await connection.end()
      return lines.sort().join('\n')
    }
  }
}

export interface Service extends TestClient {
  /** With automatic rollback. */
  readonly pool: any
  readonly plain: any
  /** Runs the statements on one connection. */
  onConnection<T>(work: (connection: any) => Promise<T>): Promise<T>
  commit(work: () => unknown): Promise<void>
  /** Resolves when the coordinator has tried to undo the work, with whether that needs a person. Rejects if the work does. */
  rollBack(work: (xid: string) => unknown): Promise<'rolledBack' | 'needsOperator'>
}

export interface AtDatabase {
  readonly dialect: Dialect
  readonly url: string
  readonly server: DatabaseServer
  /** The coordinator. */
  readonly app: App['app']
  /** Its port. */
  readonly port: number
  /** On a connection of its own. */
  sql(text: string): Promise<any[]>
  dump(): Promise<string>
  undoLogs(): Promise<number>
  /** A plain pool, which is closed at the end of the test. */
  pool(size?: number, url?: string): any
  /** Runs the SQL, and then the migration for automatic rollback. */
  migrate(sql?: string, tables?: string[]): Promise<void>
  service(options?: AtOptions & { size?: number; url?: string }): Promise<Service>
}

const servers = new Map<string, Promise<DatabaseServer>>()

test.after.always(async () => {
  await Promise.allSettled([...servers.values()].map(async (server) => (await server).stop()))
})

/**
 * Declares the test once for each database, for those of one dialect, or for one product. Each gets an empty database.
 * By default, a test for all databases is a long one on MariaDB.
 */
export function atTest(
  title: string,
  run: (t: ExecutionContext, database: AtDatabase) => Promise<void>,
  only?: Dialect | 'MariaDB' | 'MySQL',
  declare?: typeof longTest
) {
  for (const driver of DRIVERS.filter(({ dialect, name }) => [undefined, dialect, name].includes(only))) {
    const declareOne = declare ?? longUnless(only !== undefined || driver.name !== 'MariaDB')
    declareOne(`${driver.name}: ${title}`, async (t) => {
      if (!servers.has(driver.name)) servers.set(driver.name, driver.start())
      const server = await servers.get(driver.name)!
      const url = await server.createDatabase()
      await run(t, { server, ...databaseOf(t, driver, url, await startApp(t, { retryPeriod: 100 })) })
    })
  }
}

/** The same for a test that is skipped without LONG_TESTS=1. */
export const longAtTest: typeof atTest = (title, run, only) => atTest(title, run, only, longTest)

/** The same for a test that every change must pass on MariaDB too, as those of the fence must. */
export const fullAtTest: typeof atTest = (title, run, only) => atTest(title, run, only, test.serial)

function databaseOf(t: ExecutionContext, driver: Driver, url: string, { app, port }: App): Omit<AtDatabase, 'server'> {
  const sql = (text: string) => runSql(url, text)
  function pool(size = 4, at = url) {
    const created = driver.pool(at, size)
    t.teardown(() => created.end())
    return created
  }
  return {
    dialect: driver.dialect,
    url,
    app,
    port,
    sql,
    pool,
    dump: () => driver.dump(url),
    undoLogs: async () => (await sql('SELECT xid FROM undo_log WHERE branch_id > 0')).length,
    async migrate(before, tables) {
      if (before) await sql(before)
      const own = pool(1)
      for (const statement of await atSql(own, tables)) await own.query(statement)
    },
    async service({ size, url: at, ...options } = {}) {
      const plain = pool(size, at)
      const client = await startClient(t, port)
      const wrapped = client.api.at(plain, options)
      await client.pools.ready()
      return serviceOf(client, wrapped, plain)
    }
  }
}

const ROLL_BACK = new Error('roll back')

export function serviceOf(client: TestClient, pool: any, plain: any): Service {
  return {
    ...client,
    pool,
    plain,
    async onConnection(work) {
      const connection = await (pool.connect?.() ?? pool.getConnection())
      return work(connection).finally(() => connection.release())
    },
    commit: (work) => client.api.transaction({}, async () => void (await work())),
    async rollBack(work) {
      let xid = ''
      const failing = client.api.transaction({}, async (transaction) => {
        await work((xid = transaction.xid))
        throw ROLL_BACK
      })
      const error = await failing.catch((error) => error)
      if (error !== ROLL_BACK && error.code !== 'SEATA_NEEDS_OPERATOR') throw error
      let needsOperator = false
      await eventually(async () => {
        const verdict = await client.transactions.requests.status(xid)
        needsOperator = verdict.needsOperator
        return needsOperator || verdict.outcome === 'unknown'
      }, 'the end of the rollback')
      if (needsOperator === (error === ROLL_BACK)) throw new Error(`the caller was told the wrong outcome: ${error}`)
      return needsOperator ? 'needsOperator' : 'rolledBack'
    }
  }
}

export const valuesOf = async ({ sql }: AtDatabase, table: string) =>
  (await sql(`SELECT * FROM ${table} ORDER BY 1`)).map(Object.values)

/** Sends the statements on one connection. */
export function send(service: Service, ...statements: string[]): Promise<void> {
  return service.onConnection(async (connection) => {
    for (const sql of statements) await connection.query(sql)
  })
}
