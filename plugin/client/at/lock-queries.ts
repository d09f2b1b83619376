// Asks the coordinator whether rows are free. While the coordinator is unreachable, writers outside global transactions
// must not use up the pool by waiting for it.
import { setTimeout as sleep } from 'node:timers/promises'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import { withDeadline } from '../../../tc-core/base/timing.ts'
import { BranchType } from '../../../tc-core/wire/messages/codes.ts'
import { hasCode, SeataError } from '../common/errors.ts'
import type { Resources } from '../connection/resource.ts'
import type { Held } from './common/connection.ts'

/** A coordinator that takes longer to answer counts as unreachable (ms). */
const SLOW_MS = 2_000
const PROBE_PAUSE_MS = 100

export class LockQueries {
  readonly #resources: Resources
  readonly #resourceId: string
  /** The errors of checks that have not waited for the coordinator. */
  readonly #failedFast = new WeakSet<object>()
  /**
   * How many more callers may wait for the coordinator to return, by what they hold. A caller that holds rows never
   * may, because it would make others wait in the database.
   */
  readonly #freeSlots: Record<Held, number>
  #isAway = false

  constructor(resources: Resources, resourceId: string, poolSize: number) {
    this.#resources = resources
    this.#resourceId = resourceId
    this.#freeSlots = { nothing: Infinity, connection: Math.floor(poolSize / 2), rows: 0 }
  }

  /** @param xid the rows that this transaction holds count as free. It may be empty */
  async areFree(xid: string, lockKeys: string): Promise<boolean> {
    try {
      const query = { xid, branchType: BranchType.AT, resourceId: this.#resourceId, lockKeys }
      const isLockable = await this.#resources.isLockable(query)
      this.#isAway = false
      return isLockable
    } catch (cause) {
      if (!hasCode(cause, 'SEATA_NO_ANSWER')) throw cause
      throw new SeataError('SEATA_UNAVAILABLE', `global locks cannot be checked: ${cause.message}`, {
        xid: xid || undefined,
        cause
      })
    }
  }

  /**
   * Like `areFree`, for a writer outside global transactions. It fails at once if the coordinator is known to be
   * unreachable.
   */
  async areFreeNow(xid: string, lockKeys: string): Promise<boolean> {
    const answer = this.#isAway ? undefined : await withDeadline(systemRuntime, SLOW_MS, this.areFree(xid, lockKeys))
    if (answer !== undefined) return answer
    if (!this.#isAway) void this.#watchOutage()
    const error = new SeataError('SEATA_UNAVAILABLE', 'global locks cannot be checked: no coordinator answers')
    this.#failedFast.add(error)
    throw error
  }

  /**
   * Runs the work. If `areFreeNow` makes it fail, it is repeated once the coordinator returns within the client's
   * timeouts.
   */
  async afterOutage<T>(held: Held, work: () => Promise<T>): Promise<T> {
    try {
      return await work()
    } catch (error) {
      if (!this.#failedFast.has(error as object) || this.#freeSlots[held] === 0) throw error
      this.#freeSlots[held]--
      await this.#probe().finally(() => this.#freeSlots[held]++)
      return work()
    }
  }

  async #watchOutage(): Promise<void> {
    this.#isAway = true
    while (this.#isAway) {
      await this.#probe().catch((error) => (this.#isAway &&= hasCode(error, 'SEATA_UNAVAILABLE')))
      await sleep(PROBE_PAUSE_MS, undefined, { ref: false })
    }
  }

  #probe(): Promise<unknown> {
    return this.areFree('', 'undo_log:0')
  }
}
