// Notices a server of Seata that the start has missed, or that starts later, as when a deployment is rolled back.
// Exiting would abandon our open transactions, so only new ones are refused.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Logger } from '../../tc-core/base/logger.ts'
import { systemRuntime } from '../../tc-core/base/runtime.ts'
import { StoreUnavailable } from '../../tc-core/storage/common/port.ts'
import { TRIAL_MS } from '../../tc-core/storage/sql/logins.ts'
import type { SeataDatabase } from '../config/seata/shared-store.ts'
import { type SeataTables, withTables } from './seata-tables.ts'

/** Polls must be frequent, because Seata keeps a committed transaction for up to a second only (ms). */
const POLL_MS = 250
/**
 * A pause is this many times as long as the query before it, between POLL_MS and ROUND_MS. The query reads the whole
 * table, in which leftovers may have piled up.
 */
const PAUSE_FACTOR = 50
/** How long one round of polls lasts, because its connection is lent for a limited time (ms). */
const ROUND_MS = 10_000
const RETRY_MS = 1_000
const TROUBLE =
  'a server of Seata has begun transactions in the database of these settings. Both would grant the same rows, so ' +
  "this server begins none until Seata's servers are stopped. If they serve other rows, set --kv"

export class JavaWatch {
  /** Why new transactions are refused; null while no server of Seata is known to serve. */
  trouble: string | null = null
  readonly #database: SeataDatabase
  readonly #logger: Logger
  #lastBegin: number | undefined
  #isStopped = false

  constructor(database: SeataDatabase, logger: Logger) {
    this.#database = database
    this.#logger = logger
  }

  /** Watches the database until `stop` is called. Never rejects. */
  async run(): Promise<void> {
    while (!this.#isStopped) {
      try {
        await withTables(this.#database, (tables) => (this.trouble ? this.#lookForEnd(tables) : this.#poll(tables)))
        if (!this.trouble) continue
      } catch (error) {
        // A database locks an account whose login keeps failing.
        if (!((error as Error).cause instanceof StoreUnavailable)) {
          this.#logger.warn({ err: error }, "cannot look for Seata's servers in the database: tries again later")
          await sleep(TRIAL_MS.refused, null, { ref: false })
        }
      }
      await sleep(RETRY_MS)
    }
  }

  stop(): void {
    this.#isStopped = true
  }

  async #poll(tables: SeataTables): Promise<void> {
    const until = systemRuntime.steady() + ROUND_MS
    for (let now = systemRuntime.steady(); now < until && !this.#isStopped; now = systemRuntime.steady()) {
      if (await this.#hasBegun(tables)) {
        this.trouble = TROUBLE
        return this.#logger.error({}, TROUBLE)
      }
      const pause = Math.max(POLL_MS, PAUSE_FACTOR * (systemRuntime.steady() - now))
      await sleep(Math.min(pause, ROUND_MS))
    }
  }

  async #lookForEnd(tables: SeataTables): Promise<void> {
    if ((await this.#hasBegun(tables)) || (await tables.hasOpen()) || (await tables.activity(true))) return
    this.trouble = null
    this.#logger.warn({}, "Seata's servers are gone, and transactions begin again")
  }

  /** Whether Seata has begun a transaction since the last call. */
  async #hasBegun(tables: SeataTables): Promise<boolean> {
    const latest = await tables.lastBegin()
    const before = this.#lastBegin ?? latest
    this.#lastBegin = Math.max(before, latest)
    return latest > before
  }
}
