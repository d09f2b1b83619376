// Local transactions on a pool of `mysql2`, with callbacks or promises. The driver is never imported: these types
// describe the part of it that is used.
import type { EventEmitter } from 'node:events'
import { SeataError } from '../common/errors.ts'
import { answeredWithin, type Connection, type Connections, LOGIN_TIMEOUT_MS, type Values } from './database.ts'
import { ownUse, plainPoolOf } from './plain-pool.ts'

export interface CallbackConnection extends EventEmitter {
  readonly stream?: { destroy(): void }
  destroy(): void
}

interface PromiseConnection {
  readonly connection: CallbackConnection
  query(sql: string): Promise<[{ serverStatus: number }]>
  execute(query: object, values: unknown): Promise<[unknown]>
  release(): void
  destroy(): void
}

interface CallbackPool extends EventEmitter {
  readonly config: {
    readonly connectionConfig: { readonly connectTimeout?: number }
    readonly connectionLimit: number
    readonly maxIdle?: number
  }
  readonly _allConnections?: { readonly length: number; toArray(): CallbackConnection[] }
  readonly _freeConnections?: { readonly length: number }
  promise(): { getConnection(): Promise<PromiseConnection>; end(): Promise<void> }
}

/** A pool with promises wraps one with callbacks. Undefined if this is neither. */
export function mysqlPoolOf(pool: object): CallbackPool | undefined {
  const inner = plainPoolOf('pool' in pool ? pool.pool : pool) as Partial<CallbackPool> | undefined
  return inner?.promise && inner.config?.connectionConfig ? (inner as CallbackPool) : undefined
}

/** A bit of `serverStatus`. */
const AUTOCOMMIT = 2
const NO_SUCH_SAVEPOINT = 1305
/**
 * These override whatever the application has set for its own queries. Only a function replaces its `typeCast`
 * function.
 */
const OWN_OPTIONS = { rowsAsArray: true, nestTables: false, typeCast: (_: unknown, next: () => unknown) => next() }

/** Errors of a server that is no longer the primary. */
export const READ_ONLY = [1290, 1792, 1836]

const ignore = () => {}

export class MysqlConnections implements Connections {
  readonly dialect = 'mysql'
  readonly size: number
  readonly #pool: CallbackPool
  readonly #promises: ReturnType<CallbackPool['promise']>
  /** The connections that have been set to autocommit. Only a pool made by `copy` has this set. */
  #prepared: WeakSet<object> | undefined

  constructor(pool: CallbackPool) {
    this.#pool = pool
    this.#promises = pool.promise()
    this.size = pool.config.connectionLimit || Number.MAX_SAFE_INTEGER
  }

  get isExhausted(): boolean {
    const { _allConnections: all, _freeConnections: free } = this.#pool
    return !all || !free || all.length - free.length >= this.size
  }

  async take(): Promise<Connection> {
    const taking = ownUse(() => this.#promises.getConnection())
    if (!this.#prepared) return connectionOf(await taking)
    // The driver listens only for the first error of a connection, and has no event for one that still logs in.
    const opened = this.#pool._allConnections?.toArray().find((one) => !one.listeners('error').includes(ignore))
    opened?.on('error', ignore)
    const login = { destroy: () => opened && destroy(opened) }
    const timeout = this.#pool.config.connectionConfig.connectTimeout || LOGIN_TIMEOUT_MS
    return answeredWithin(
      timeout,
      login,
      taking.then((client) => this.#prepare(client))
    ).catch((error) => {
      login.destroy()
      throw error
    })
  }

  async #prepare(client: PromiseConnection): Promise<Connection> {
    if (!this.#prepared!.has(client.connection)) await client.query('SET autocommit = 1')
    this.#prepared!.add(client.connection)
    return connectionOf(client)
  }

  copy(size: number, isForApp: boolean): Connections {
    const { config } = this.#pool
    const Pool = this.#pool.constructor as new (options: object) => CallbackPool
    const { maxIdle = Infinity, connectionLimit } = config
    const pool = new Pool({
      config: {
        ...config,
        connectionLimit: size,
        // The driver closes idle connections only if this is below the limit.
        maxIdle: maxIdle < connectionLimit ? Math.min(maxIdle, size - 1) : size,
        ...(!isForApp && { resetOnRelease: false }),
        // A pool writes to the settings of its connections, so the copy gets its own.
        connectionConfig: Object.create(...partsOf(config.connectionConfig))
      }
    })
    if (isForApp)
      for (const event of ['acquire', 'release']) pool.on(event, (...args) => this.#pool.emit(event, ...args))
    // Users prepare their connections in this event, for example with SET time_zone.
    const copy = new MysqlConnections(pool.on('connection', (connection) => this.#pool.emit('connection', connection)))
    copy.#prepared = new WeakSet()
    return copy
  }

  close(): Promise<void> {
    return this.#promises.end()
  }
}

/** The driver's own `destroy` waits until the server closes its side. */
export function destroy(connection: CallbackConnection): void {
  connection.destroy()
  connection.stream?.destroy()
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

function connectionOf(client: PromiseConnection): Connection {
  let mustClose = false
  async function send(sql: string, values: Values = []): Promise<unknown> {
    const [result] = await client.execute({ sql, ...OWN_OPTIONS }, values).catch((error) => {
      if (READ_ONLY.includes(error.errno)) client.destroy()
      throw error
    })
    return result
  }
  const change: Connection['change'] = async (sql, values) =>
    ((await send(sql, values)) as { affectedRows: number }).affectedRows
  return {
    client,
    query: (sql, values) => send(sql, values).then((rows) => (Array.isArray(rows) ? rows : [])),
    change,
    transaction: (work, first) =>
      transaction(client, async () => work(first ? await change(first.sql, first.values) : 0)),
    destroy: () => destroy(client.connection),
    closeAtRelease: () => void (mustClose = true),
    release: () => (mustClose ? client.destroy() : client.release())
  }
}

/**
 * A deadlock rolls the whole transaction back. If `work` catches that error and goes on, its later statements must not
 * be committed without the earlier ones. So autocommit is turned off, and a savepoint shows whether the transaction at
 * the end is still the one that began.
 */
async function transaction<T>(connection: PromiseConnection, work: () => Promise<T>): Promise<T> {
  let autocommit = 0
  try {
    const [{ serverStatus }] = await connection.query('START TRANSACTION')
    autocommit = serverStatus & AUTOCOMMIT
    if (autocommit) await connection.query('SET autocommit = 0')
    await connection.query('SAVEPOINT seata_fence')
    const result = await work()
    await connection.query('RELEASE SAVEPOINT seata_fence').catch(explainLostSavepoint)
    await connection.query('COMMIT')
    return result
  } catch (error) {
    await connection.query('ROLLBACK').catch(() => connection.destroy())
    throw error
  } finally {
    if (autocommit) await connection.query('SET autocommit = 1').catch(() => connection.destroy())
  }
}
