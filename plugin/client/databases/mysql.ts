// Local transactions on a pool of `mysql2`, with callbacks or promises. The driver is never imported: these types describe the part of it that is used.
import type { EventEmitter } from 'node:events'
import { SeataError } from '../common/errors.ts'
import type { Database, Session } from './database.ts'
import { ownUse, plainPoolOf } from './plain-pool.ts'

interface Connection {
  query(sql: string): Promise<[{ serverStatus: number }]>
  execute(query: object, values: unknown): Promise<[unknown]>
  release(): void
  destroy(): void
}

interface CallbackPool extends EventEmitter {
  readonly config: { readonly connectionConfig: object }
  promise(): { getConnection(): Promise<Connection>; end(): Promise<void> }
}

/** A pool with promises wraps one with callbacks. Undefined if this is neither. */
export function mysqlPoolOf(pool: object): CallbackPool | undefined {
  const inner = plainPoolOf('pool' in pool ? pool.pool : pool) as Partial<CallbackPool> | undefined
  return inner?.promise && inner.config?.connectionConfig ? (inner as CallbackPool) : undefined
}

/** A bit of `serverStatus`. */
const AUTOCOMMIT = 2
const NO_SUCH_SAVEPOINT = 1305
/** These override whatever the application has set for its own queries. Only a function replaces its `typeCast` function. */
const OWN_OPTIONS = { rowsAsArray: true, nestTables: false, typeCast: (_: unknown, next: () => unknown) => next() }

export class MysqlDatabase implements Database {
  readonly dialect = 'mysql'
  readonly #pool: CallbackPool
  readonly #promises: ReturnType<CallbackPool['promise']>

  constructor(pool: CallbackPool) {
    this.#pool = pool
    this.#promises = pool.promise()
  }

  /**
   * A deadlock rolls the whole transaction back. If `work` catches that error and goes on, its later statements must not be committed without the
   * earlier ones. So autocommit is turned off, and a savepoint shows whether the transaction at the end is still the one that began.
   */
  async transaction<T>(work: (session: Session) => Promise<T>): Promise<T> {
    const connection = await ownUse(() => this.#promises.getConnection())
    let autocommit = 0
    try {
      const [{ serverStatus }] = await connection.query('START TRANSACTION')
      autocommit = serverStatus & AUTOCOMMIT
      if (autocommit) await connection.query('SET autocommit = 0')
      await connection.query('SAVEPOINT seata_fence')
      const result = await work(sessionOf(connection))
      await connection.query('RELEASE SAVEPOINT seata_fence').catch(explainLostSavepoint)
      await connection.query('COMMIT')
      return result
    } catch (error) {
      await connection.query('ROLLBACK').catch(() => connection.destroy())
      throw error
    } finally {
      if (autocommit) await connection.query('SET autocommit = 1').catch(() => connection.destroy())
      connection.release()
    }
  }

  duplicate(): Database {
    return new MysqlDatabase(duplicatePool(this.#pool))
  }

  close(): Promise<void> {
    return this.#promises.end()
  }
}

/** Opens a second pool with the settings of this one. */
export function duplicatePool<Pool extends CallbackPool>(pool: Pool): Pool {
  const { config } = pool
  const Class = pool.constructor as new (options: object) => Pool
  // A pool writes to the settings of its connections, so the copy gets its own.
  const copy = new Class({
    config: { ...config, connectionConfig: Object.create(...partsOf(config.connectionConfig)) }
  })
  // Users prepare their connections in this event, for example with SET time_zone.
  return copy.on('connection', (connection) => pool.emit('connection', connection))
}

function partsOf(object: object): [object, PropertyDescriptorMap] {
  return [Object.getPrototypeOf(object), Object.getOwnPropertyDescriptors(object)]
}

function explainLostSavepoint(cause: { errno?: number }): never {
  if (cause.errno !== NO_SUCH_SAVEPOINT) throw cause
  throw new SeataError(
    'SEATA_LOCAL_TRANSACTION_LOST',
    'the local transaction ended inside the handler: by a deadlock whose error was caught, by DDL, or by BEGIN, COMMIT or ROLLBACK',
    { cause }
  )
}

function sessionOf(connection: Connection): Session {
  return {
    client: connection,
    async query(sql, values = []) {
      const [rows] = await connection.execute({ sql, ...OWN_OPTIONS }, values)
      return Array.isArray(rows) ? rows : []
    }
  }
}
