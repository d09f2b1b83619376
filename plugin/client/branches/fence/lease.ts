// Runs a handler with external effects without holding a connection. A lease on its row in the fence keeps other
// handlers of the branch out. If the handler uses its client, a local transaction begins, and locks the row instead.
import { setImmediate } from 'node:timers/promises'
import type { Queries, Session } from '../../databases/database.ts'
import type { Pools } from '../../databases/databases.ts'
import { type Handler, runHandler } from './handler-client.ts'
import { lazyClient } from './lazy-client.ts'
import { LEASE_SECONDS, type Statements } from './statements.ts'

export const RENEWAL_MS = (LEASE_SECONDS * 1000) / 5

export interface LeaseParts {
  readonly pools: Pools
  readonly sql: Statements
  /** The key of the row, whose lease the caller has taken. */
  readonly key: readonly string[]
  /** The status of the row now, and after the handler has succeeded. */
  readonly from: number
  readonly to: number
  transaction(work: (session: Session) => Promise<void>): Promise<void>
  /** The error for a row whose status another call has changed meanwhile. */
  overtaken(): Error
}

export class Lease {
  readonly #parts: LeaseParts
  readonly #timer: NodeJS.Timeout
  /** Settles when the handler has ended, and so commits or rolls back the local transaction. */
  readonly #handled = Promise.withResolvers<void>()
  #renewing: Promise<unknown> | undefined
  #session: Promise<Session> | undefined
  #committed: Promise<void> | undefined
  #isLocked = false

  constructor(parts: LeaseParts) {
    this.#parts = parts
    this.#timer = setInterval(() => this.#renew(), RENEWAL_MS).unref()
    this.#handled.promise.catch(() => {})
  }

  /**
   * Runs the handler, and ends the lease. The status changes only if the handler succeeds.
   * @param onResult called if the handler has succeeded without any SQL, so that only the status is left to write
   */
  async run<T>(handler: Handler<T>, onResult?: (result: T) => void): Promise<T> {
    const { pools, from, to } = this.#parts
    const client = lazyClient(pools.own.sample as object, async () => (await this.#begin()).client as object)
    const queries: Queries = {
      query: async (sql, values) => ((await this.#session) ?? pools.own).query(sql, values),
      change: async (sql, values) => ((await this.#session) ?? pools.own).change(sql, values)
    }
    const close = () => void this.#session?.then((session) => session.closeAtRelease()).catch(() => {})
    try {
      const result = await runHandler((guarded) => handler(guarded, queries), client, pools.own.dialect, close)
      if (!this.#session) onResult?.(result)
      await this.#stopRenewing()
      this.#handled.resolve()
      await (this.#committed ?? this.#setStatus(pools.own.shared, to))
      return result
    } catch (error) {
      await this.#stopRenewing()
      this.#handled.reject(error)
      await this.#committed?.catch(() => {})
      // If this fails too, the lease runs out.
      await this.#setStatus(pools.own, from).catch(() => {})
      throw error
    }
  }

  #begin(): Promise<Session> {
    return (this.#session ??= new Promise((resolve, reject) => {
      this.#committed = this.#parts.transaction(async (session) => {
        this.#isLocked = true
        await this.#renewing
        await this.#setStatus(session, this.#parts.to)
        resolve(session)
        // Statements that have waited for the connection must be sent before a rollback.
        await setImmediate()
        await this.#handled.promise
      })
      this.#committed.catch((error) => {
        this.#isLocked = false
        reject(error)
      })
    }))
  }

  async #setStatus(queries: Queries, status: number): Promise<void> {
    const { sql, key, from, overtaken } = this.#parts
    if ((await queries.change(sql.update, [status, ...key, from])) === 0) throw overtaken()
  }

  /**
   * Skips the renewal while our own local transaction locks the row, because it would wait for that lock. After a
   * failed renewal, the next one still comes before the lease ends.
   */
  #renew(): void {
    const { pools, sql, key, from } = this.#parts
    if (this.#isLocked) return
    this.#renewing ??= pools.reserve
      .change(sql.renew, [...key, from])
      .catch(() => {})
      .finally(() => (this.#renewing = undefined))
  }

  async #stopRenewing(): Promise<void> {
    clearInterval(this.#timer)
    await this.#renewing
  }
}
