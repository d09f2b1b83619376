// The connections of one client. Automatic rollback, fences, messages and keys share them, for each pool of the app.

import { invalidOption } from '../common/errors.ts'
import { Database } from './database.ts'
import { jdbcUrlOf } from './jdbc-url.ts'
import { JoinedPools } from './joined-pools.ts'
import { LocalTransactions } from './local-transactions.ts'
import { MysqlConnections, mysqlPoolOf } from './mysql.ts'
import { plainPoolOf } from './plain-pool.ts'
import { checkPgPool, isPgPool, PgConnections } from './postgres.ts'
import { RowHolders } from './row-holders.ts'

/** The pools through which the client reaches one database. All but `app` are copies that the client opens itself. */
export interface Pools {
  /** The application's pool. Requests may hold all of it while they wait for phase two. */
  readonly app: Database
  /** For phase two, and for the client's tables. */
  readonly own: Database
  /** One connection that never waits for a row of the application, so callers that hold such rows may wait for it. */
  readonly reserve: Database
  /** For transactions that hold rows in XA branches. Requests that wait for these rows may have taken all of `app`. */
  readonly spare: Database
  /**
   * For work outside of transactions while XA branches fill `app`. A branch may be awaiting that work, for example if
   * it has called a service that calls back.
   */
  readonly overflow: Database
  /**
   * For reads beside an open local transaction while `app` is full. The users of the other pools may be waiting for
   * that transaction's rows.
   */
  readonly readers: Database
  readonly joined: JoinedPools
}

const MAX_OWN_CONNECTIONS = 32

export function databaseOf(given: unknown, option = 'the pool'): Database {
  const pool = plainPoolOf(given)
  if (typeof pool === 'object' && pool !== null) {
    const name = () => `the pool of ${jdbcUrlOf(pool)}`
    if (isPgPool(pool)) {
      checkPgPool(pool, option)
      return new Database(new PgConnections(pool), name)
    }
    const mysqlPool = mysqlPoolOf(pool)
    if (mysqlPool) return new Database(new MysqlConnections(mysqlPool), name)
  }
  throw invalidOption(option, `a pool of pg or mysql2${option === 'fence' ? ', or false' : ''}`)
}

export class Databases {
  readonly locals = new LocalTransactions()
  readonly holders = new RowHolders()
  readonly #byPool = new Map<unknown, Pools>()

  /** Returns the same pools for a pool and all its wrappers, without connecting to the database. */
  of(pool: unknown, option?: string): Pools {
    const app = databaseOf(pool, option)
    const original = mysqlPoolOf(pool as object) ?? plainPoolOf(pool)
    if (!this.#byPool.has(original))
      this.#byPool.set(original, {
        app,
        own: app.copy(ownSize(app.size), false, 'phase two and messages'),
        reserve: app.copy(1),
        // Each request's step may hold one connection, and want another for a query of its own.
        spare: app.copy(app.size + 1, true, 'transactions that hold rows'),
        overflow: app.copy(ownSize(app.size), true, 'work outside of transactions'),
        readers: app.copy(ownSize(app.size), true, 'reads beside local transactions'),
        joined: new JoinedPools(app, joinedSize(app.size))
      })
    return this.#byPool.get(original)!
  }

  /** The pools of the application stay open. */
  async close(): Promise<void> {
    await Promise.allSettled(
      [...this.#byPool.values()].flatMap(({ app, ...copies }) => Object.values(copies)).map((one) => one.close())
    )
  }
}

function joinedSize(size: number): number {
  return Math.min(Math.max(2, Math.floor(size / 5)), MAX_OWN_CONNECTIONS)
}

/**
 * For a pool of 10 or more, `own` and `reserve` together have at most half as many connections as the application's
 * pool.
 */
function ownSize(size: number): number {
  return Math.min(Math.max(2, Math.min(size, 4), Math.floor(size / 2) - 1), MAX_OWN_CONNECTIONS)
}
