// Asks the coordinator whether rows are free, and remembers whether it answers.
import { BranchType } from '../../../tc-core/wire/messages/codes.ts'
import { hasCode, SeataError } from '../common/errors.ts'
import type { Resources } from '../connection/resource.ts'

/** A coordinator that takes longer may be away (ms). */
const SLOW_MS = 500

export class LockQueries {
  readonly #resources: Resources
  readonly #resourceId: string
  #isInDoubt = false

  constructor(resources: Resources, resourceId: string) {
    this.#resources = resources
    this.#resourceId = resourceId
  }

  /** @param xid its own rows count as free. It may be empty */
  async areFree(xid: string, lockKeys: string): Promise<boolean> {
    const timer = setTimeout(() => (this.#isInDoubt = true), SLOW_MS).unref()
    try {
      const query = { xid, branchType: BranchType.AT, resourceId: this.#resourceId, lockKeys }
      const isLockable = await this.#resources.isLockable(query)
      this.#isInDoubt = false
      return isLockable
    } catch (cause) {
      this.#isInDoubt = true
      if (!hasCode(cause, 'SEATA_NO_ANSWER')) throw cause
      throw new SeataError('SEATA_UNAVAILABLE', `global locks cannot be checked: ${cause.message}`, {
        xid: xid || undefined,
        cause
      })
    } finally {
      clearTimeout(timer)
    }
  }

  /** Lets a writer wait for a missing coordinator before it takes a connection, so that reads go on meanwhile. */
  async reachable(): Promise<void> {
    if (this.#isInDoubt) await this.areFree('', 'undo_log:0')
  }
}
