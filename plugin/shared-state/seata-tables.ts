// What the database of Seata's servers tells about them. No row is changed.
import { systemRuntime } from '../../tc-core/base/runtime.ts'
import { type Connection, TABLE } from '../../tc-core/storage/sql/dialect.ts'
import { withConnection } from '../../tc-core/storage/sql/sql.ts'
import { parseSqlUrl } from '../../tc-core/storage/sql/url.ts'
import { GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import type { SeataDatabase } from '../config/seata/shared-store.ts'

/** How long to watch for activity (ms). Even an idle server of Seata looks for timeouts every second. */
const WATCH_MS = 2_000
const SHOWN_XIDS = 3
/** This marker begins our statements, so that two of our servers do not mistake each other for Seata's. */
const OURS = '/* fastify-seata */'

const MYSQL = {
  ours: `SELECT 1 FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name = '${TABLE}'`,
  sessions:
    'SELECT host AS client, info AS statement FROM information_schema.processlist WHERE db = DATABASE() AND id <> CONNECTION_ID()',
  // The timeout frees the tables if this process freezes.
  lock: (globals: string, locks?: string) => [
    'SET SESSION wait_timeout = 5',
    `LOCK TABLES ${globals} WRITE${locks ? `, ${locks} WRITE` : ''}`,
    // These statements are the fallback for a user who may not lock tables.
    ...(locks ? ['SET autocommit = 0', `SELECT 1 FROM ${locks} FOR UPDATE`] : [])
  ]
}

const POSTGRES = {
  ours: `SELECT 1 FROM pg_class WHERE relname = '${TABLE}'`,
  // PostgreSQL keeps showing the last statement of a session, so no lock is needed.
  sessions: `SELECT client_addr AS client, CASE WHEN query_start > now() - interval '0.1 s' THEN query END AS statement
    FROM pg_stat_activity WHERE datname = current_database() AND application_name <> 'fastify-seata'`,
  lock: () => []
}

/** Runs `work` on a connection to Seata's database. Any failure rejects with SEATA_STORE_OPEN_FAILED. */
export function withTables<T>(database: SeataDatabase, work: (tables: SeataTables) => Promise<T>): Promise<T> {
  const kind = database.kv.startsWith('postgres') ? 'postgres' : 'mysql'
  return withConnection(kind, database.kv, (connection) => work(new SeataTables(connection, database, kind)))
}

export class SeataTables {
  readonly #connection: Connection
  readonly #database: SeataDatabase
  readonly #sql: typeof MYSQL
  readonly #schemas: readonly string[]
  #globals: Promise<string | undefined> | undefined

  constructor(connection: Connection, database: SeataDatabase, kind: 'mysql' | 'postgres') {
    this.#connection = connection
    this.#database = database
    this.#sql = kind === 'mysql' ? MYSQL : POSTGRES
    this.#schemas = parseSqlUrl(database.kv, 1).searchPath.split(',').filter(Boolean)
  }

  async hasOurs(): Promise<boolean> {
    return (await this.#query(this.#sql.ours)).length > 0
  }

  /** Some XIDs that still have branches. The table of global transactions also keeps ended ones for minutes. */
  async unfinished(): Promise<string[]> {
    const table = await this.#find(this.#database.branchTable)
    const rows = table ? await this.#query(`SELECT DISTINCT xid FROM ${table} LIMIT ${SHOWN_XIDS}`) : []
    return rows.map(({ xid }) => String(xid))
  }

  /** When Seata's newest transaction began (Unix ms); 0 without any. */
  lastBegin(): Promise<number> {
    return this.#latest('begin_time')
  }

  /** Whether an undecided transaction has not reached its timeout. */
  async hasOpen(): Promise<boolean> {
    const deadline = `CASE WHEN status = ${GlobalStatus.Begin} THEN begin_time + timeout END`
    return (await this.#latest(deadline)) > Date.now()
  }

  async #latest(time: string): Promise<number> {
    const table = await (this.#globals ??= this.#find(this.#database.globalTable))
    return table ? Number((await this.#query(`SELECT MAX(${time}) AS at FROM ${table}`))[0]!.at) : 0
  }

  /**
   * Returns the evidence that a server of Seata runs, if there is any. The tables may stay locked until the connection
   * ends, so call this last.
   * @param isThorough whether to also look for servers whose sessions are hidden, because they log in as another user
   */
  async activity(isThorough: boolean): Promise<string | undefined> {
    const { globalTable, distributedLockTable } = this.#database
    const [globals, locks] = [await this.#find(globalTable), await this.#find(distributedLockTable)]
    if (!globals) return undefined
    const latest = `SELECT MAX(begin_time) AS at FROM ${globals}${locks ? ` UNION ALL SELECT SUM(expire) FROM ${locks}` : ''}`
    const states = new Set<string>()
    const change = async () => {
      const rows = await this.#attempt(latest)
      if (rows) states.add(JSON.stringify(rows))
      return states.size > 1 ? 'a server of Seata still writes to this database' : undefined
    }
    const seen = isThorough && (await watch(async () => (await this.#reader()) ?? change()))
    if (seen) return seen
    if ((await this.#query(this.#sql.sessions)).length === 0) return undefined
    // MySQL shows a statement only while it runs. A lock makes it wait until it has been seen, a few milliseconds
    // later.
    for (const sql of this.#sql.lock(globals, locks)) await this.#attempt(sql)
    return watch(() => this.#reader())
  }

  async #reader(): Promise<string | undefined> {
    const { globalTable, distributedLockTable } = this.#database
    const names = [globalTable, distributedLockTable ?? globalTable].map((name) => name.toLowerCase())
    const session = (await this.#query(this.#sql.sessions)).find(({ statement }) => {
      const text = String(statement).toLowerCase()
      return !text.includes(OURS) && names.some((name) => text.includes(` from ${name} where `))
    })
    return session && `a server of Seata still uses this database, from ${session.client ?? 'its own machine'}`
  }

  /** The table's name in statements; undefined if it is missing, or this user may not read it. */
  async #find(name: string | undefined): Promise<string | undefined> {
    if (name === undefined) return undefined
    for (const table of [...this.#schemas.map((schema) => `${schema}.${name}`), name]) {
      const failure = await this.#query(`SELECT 1 FROM ${table} LIMIT 0`).then(() => undefined, stateOf)
      // Only these classes of SQLSTATE mean that the table is missing or forbidden. Other failures, such as a wait for
      // the lock of another starting server, do not.
      if (!/^(42|3F|0A)/.test(failure ?? '')) return table
    }
    return undefined
  }

  /** Runs a statement, and ignores its failure. If the connection has failed, the next query rejects. */
  #attempt(sql: string) {
    return this.#query(sql).catch(() => undefined)
  }

  #query(sql: string) {
    return this.#connection.query(`${OURS} ${sql}`)
  }
}

function stateOf({ sqlState, code }: { sqlState?: string; code?: string }): string | undefined {
  return sqlState ?? code
}

/** Repeats `look` for up to WATCH_MS. There is no pause, because what it looks for may last less than a millisecond. */
async function watch(look: () => Promise<string | undefined>): Promise<string | undefined> {
  const until = systemRuntime.steady() + WATCH_MS
  for (;;) {
    const isLast = systemRuntime.steady() >= until
    const found = await look()
    if (found || isLast) return found
  }
}
