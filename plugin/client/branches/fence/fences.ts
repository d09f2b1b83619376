// The fences of one client, one for each pool: opens their connections for phase two, checks their tables, and deletes old rows.

import type { Logger } from '../../../../tc-core/base/logger.ts'
import { invalidOption } from '../../common/errors.ts'
import type { Database } from '../../databases/database.ts'
import { MysqlDatabase, mysqlPoolOf } from '../../databases/mysql.ts'
import { plainPoolOf } from '../../databases/plain-pool.ts'
import { isPgPool, PostgresDatabase } from '../../databases/postgres.ts'
import { Fence } from './fence.ts'

export const CLEAN_INTERVAL_MS = 60_000

export function databaseOf(pool: unknown, option = 'fence'): Database {
  if (typeof pool === 'object' && pool !== null) {
    if (isPgPool(pool)) return new PostgresDatabase(pool)
    const mysqlPool = mysqlPoolOf(pool)
    if (mysqlPool) return new MysqlDatabase(mysqlPool)
  }
  throw invalidOption(option, `a pool of pg or mysql2${option === 'fence' ? ', or false' : ''}`)
}

export class Fences {
  readonly #log: Logger
  readonly #byPool = new Map<unknown, Fence>()
  readonly #ownPools: Database[] = []
  readonly #cleaned: { action: string; clean(): Promise<boolean> }[] = []
  #timer: NodeJS.Timeout | undefined
  #cleaning: Promise<void> | undefined
  #isClosed = false

  constructor(log: Logger) {
    this.#log = log
  }

  /** Connects to nothing yet. */
  of(pool: unknown, option?: string): Fence {
    let fence = this.#byPool.get(pool)
    if (!fence) {
      const database = databaseOf(plainPoolOf(pool), option)
      const own = database.duplicate()
      this.#ownPools.push(own)
      fence = new Fence(database, own)
      this.#byPool.set(pool, fence)
    }
    return fence
  }

  /** @param clean deletes some old rows, and resolves with whether there may be more */
  keepClean(action: string, clean: () => Promise<boolean>): void {
    this.#cleaned.push({ action, clean })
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
    for (const { action, clean } of this.#cleaned) {
      try {
        while (!this.#isClosed && (await clean()));
      } catch (error) {
        this.#log.warn({ err: error, action }, 'old rows of an action could not be deleted')
      }
    }
  }
}
