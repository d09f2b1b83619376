// Local transactions on a pool of `pg`. The driver is never imported: these types describe the part of it that is used.
import type { EventEmitter } from 'node:events'
import { SeataError } from '../common/errors.ts'
import type { Database, Session } from './database.ts'
import { ownUse } from './plain-pool.ts'

interface PgClient extends EventEmitter {
  query(query: string | object): Promise<{ rows: unknown[][] }>
  release(destroy?: boolean): void
}

export interface PgPool extends EventEmitter {
  readonly options: { readonly password?: unknown }
  connect(): Promise<PgClient>
  end(): Promise<void>
}

export function isPgPool(pool: object): pool is PgPool {
  return 'totalCount' in pool && 'connect' in pool && 'options' in pool
}

const ignore = () => {}

export class PostgresDatabase implements Database {
  readonly dialect = 'postgres'
  readonly #pool: PgPool

  constructor(pool: PgPool) {
    this.#pool = pool
  }

  async transaction<T>(work: (session: Session) => Promise<T>): Promise<T> {
    const client = await ownUse(() => this.#pool.connect())
    // Without a listener, a connection that breaks while it is in use ends the process. The next query reports the error.
    client.on('error', ignore)
    let isBroken = false
    try {
      await client.query('BEGIN')
      const result = await work(sessionOf(client))
      // COMMIT alone reports no error if the transaction has failed or ended. SAVEPOINT does.
      await client.query('SAVEPOINT seata_fence; COMMIT').catch(explainLostTransaction)
      return result
    } catch (error) {
      await client.query('ROLLBACK').catch(() => (isBroken = true))
      throw error
    } finally {
      client.release(isBroken)
      client.off('error', ignore)
    }
  }

  duplicate(): Database {
    const { options } = this.#pool
    const Pool = this.#pool.constructor as new (options: object) => PgPool
    // The password is not enumerable.
    const copy = new Pool({ ...options, password: options.password })
    // Users prepare their connections in this event, for example with SET search_path.
    copy.on('connect', (client) => this.#pool.emit('connect', client))
    // An idle connection has broken, and the pool has dropped it.
    copy.on('error', ignore)
    return new PostgresDatabase(copy)
  }

  close(): Promise<void> {
    return this.#pool.end()
  }
}

function explainLostTransaction(cause: { code?: string }): never {
  // in_failed_sql_transaction, no_active_sql_transaction
  if (cause.code !== '25P02' && cause.code !== '25P01') throw cause
  throw new SeataError(
    'SEATA_LOCAL_TRANSACTION_LOST',
    'the local transaction ended inside the handler: by an error that was caught without a savepoint, or by COMMIT or ROLLBACK',
    { cause }
  )
}

function sessionOf(client: PgClient): Session {
  return {
    client,
    async query(sql, values = []) {
      let number = 0
      const text = sql.replaceAll('?', () => `$${++number}`)
      return (await client.query({ text, values, rowMode: 'array' })).rows
    }
  }
}
