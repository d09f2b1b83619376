// The rows that a launcher has in one fence. To save time, an action with external effects returns before the fence has
// noted its success, and the launcher answers its caller before its steps have committed. So before the launcher
// commits, it waits for those notes, and checks that the rows of its steps are still there.
import type { Outcome } from '../../common/errors.ts'
import type { ManagedTransaction, OpenBranch } from '../../transactions/transaction.ts'
import type { Fence } from './fence.ts'
import type { FencedBranch } from './rows.ts'

export class LauncherRows implements OpenBranch {
  /** Each resolves when the fence has noted the success of a handler. Without that, phase two would find no success. */
  readonly notes: Promise<unknown>[] = []
  /** The steps whose rows are checked. Their own commits would notice a lost row only after the launcher's answer. */
  readonly steps: FencedBranch[] = []
  readonly #fence: Fence
  readonly #transaction: ManagedTransaction

  constructor(fence: Fence, transaction: ManagedTransaction) {
    this.#fence = fence
    this.#transaction = transaction
  }

  prepare(): Promise<void> {
    return this.#transaction.withinTimeout(this.#check())
  }

  async #check(): Promise<void> {
    await Promise.all(this.notes)
    if (this.steps.length > 0) await this.#fence.assertPrepared(this.steps)
  }

  async abort(): Promise<void> {}

  /**
   * After a rollback, waits for the notes. A note may find that the rollback has overtaken its handler, and phase one
   * then repeats that rollback.
   */
  async settle(outcome: Outcome): Promise<void> {
    if (outcome === 'rolledBack') await this.#transaction.withinTimeout(Promise.allSettled(this.notes)).catch(() => {})
  }
}
