// The fences of one client, one for each pool: opens their connections for phase two, checks their tables, and deletes old rows.

import type { Logger } from '../../../../tc-core/base/logger.ts'
import { invalidOption } from '../../common/errors.ts'
import type { Database } from '../../databases/database.ts'
import { MysqlDatabase, mysqlPoolOf } from '../../databases/mysql.ts'
import { plainPoolOf } from '../../databases/plain-pool.ts'
import { isPgPool, PostgresDatabase } from '../../databases/postgres.ts'
import { Fence } from './fence.ts'

export const CLEAN_INTERVAL_MS = 60_000

export function databaseOf(pool: unknown): Database {
  if (typeof pool === 'object' && pool !== null) {
    if (isPgPool(pool)) return new PostgresDatabase(pool)
    const mysqlPool = mysqlPoolOf(pool)
    if (mysqlPool) return new MysqlDatabase(mysqlPool)
  }
  throw invalidOption('fence', 'a pool of pg or mysql2, or false')
}

export class Fences {
  readonly #log: Logger
  readonly #byPool = new Map<unknown, Fence>()
  readonly #ownPools: Database[] = []
  readonly #cleaned: { fence: Fence; action: string; retention: number }[] = []
  #timer: NodeJS.Timeout | undefined
  #cleaning: Promise<void> | undefined
  #isClosed = false

  constructor(log: Logger) {
    this.#log = log
  }

  /** Connects to nothing yet. */
  of(pool: unknown): Fence {
    let fence = this.#byPool.get(pool)
    if (!fence) {
      const database = databaseOf(plainPoolOf(pool))
      const own = database.duplicate()
      this.#ownPools.push(own)
      fence = new Fence(database, own)
      this.#byPool.set(pool, fence)
    }
    return fence
  }

  /** Deletes the rows of an action from now on, `retention` ms after their branches have ended. Rows of other actions may belong to other services. */
  keepClean(fence: Fence, action: string, retention: number): void {
    this.#cleaned.push({ fence, action, retention })
    this.#timer ??= setInterval(() => {
      this.#cleaning ??= this.#clean().finally(() => (this.#cleaning = undefined))
    }, CLEAN_INTERVAL_MS).unref()
  }

  /** The pools of the user stay open. */
  async close(): Promise<void> {
    this.#isClosed = true
    clearInterval(this.#timer)
    await this.#cleaning
    await Promise.allSettled(this.#ownPools.splice(0).map((pool) => pool.close()))
  }

  async #clean(): Promise<void> {
    for (const { fence, action, retention } of this.#cleaned) {
      try {
        while (!this.#isClosed && (await fence.clean(action, retention)));
      } catch (error) {
        this.#log.warn({ err: error, action }, 'old rows of tcc_fence_log could not be deleted')
      }
    }
  }
}
