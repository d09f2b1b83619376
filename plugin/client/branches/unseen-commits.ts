// The commits for which a launcher does not wait, because they change nothing that its caller could read: those of
// saga steps and messages. Only `close()` and a message's `pending()` wait for them, and they do so here.
import { setTimeout as sleep } from 'node:timers/promises'
import { RecentMap } from '../../../tc-core/base/collections.ts'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import type { Branch, Resources } from '../connection/resource.ts'
import type { Transactions } from '../transactions/transaction.ts'

/** The bound is needed because commits may go to another process. */
const REMEMBERED_TRANSACTIONS = 1_000
const POLL_MS = 10

export class UnseenCommits {
  readonly #transactions: Transactions
  readonly #resources: Resources
  /** The branch ids by XID. */
  readonly #expected = new RecentMap<string, Set<bigint>>(REMEMBERED_TRANSACTIONS)

  constructor(transactions: Transactions, resources: Resources) {
    this.#transactions = transactions
    this.#resources = resources
  }

  expect({ xid, branchId }: Branch): void {
    this.#expected.set(xid, (this.#expected.get(xid) ?? new Set()).add(branchId))
  }

  /** Phase two of the branch has ended in this process. */
  finished({ xid, branchId }: Branch): void {
    const branchIds = this.#expected.get(xid)
    if (branchIds?.delete(branchId) && branchIds.size === 0) this.#expected.delete(xid)
  }

  /**
   * Resolves when each commit has come here, or the coordinator says that it is not under way: its transaction is
   * undecided, has ended, or has failed. Never rejects.
   */
  async ended(): Promise<void> {
    const { kind, servedXid } = this.#transactions.place()
    // Those commits may be waiting for this handler, for another that asks too, or for this transaction's rows.
    if (servedXid || kind === 'working') return
    await Promise.allSettled(this.#expected.keys().map((xid) => this.#await(xid)))
  }

  async #await(xid: string): Promise<void> {
    while (this.#expected.get(xid) && this.#resources.isConnected) {
      const { outcome, status } = await this.#transactions.requests.status(xid)
      if (outcome === 'open') return
      if (status === GlobalStatus.Committing) await sleep(POLL_MS)
      else this.#expected.delete(xid)
    }
  }
}
