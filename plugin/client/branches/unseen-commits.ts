// The commits for which a launcher does not wait, because they change nothing that its caller could read: those of
// saga steps and messages. A client that closes right after the answer waits for them here.
import { setTimeout as sleep } from 'node:timers/promises'
import { RecentMap } from '../../../tc-core/base/collections.ts'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import type { Branch } from '../connection/resource.ts'
import type { TransactionRequests } from '../transactions/transaction.ts'

/** The bound is needed because commits may go to another process. */
const REMEMBERED_TRANSACTIONS = 1_000
const POLL_MS = 10

export class UnseenCommits {
  readonly #requests: TransactionRequests
  /** The branch ids by XID. */
  readonly #expected = new RecentMap<string, Set<bigint>>(REMEMBERED_TRANSACTIONS)

  constructor(requests: TransactionRequests) {
    this.#requests = requests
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
   * @param isConnected without a connection, no commit can come
   */
  async ended(isConnected: () => boolean): Promise<void> {
    const isCommitting = async (xid: string) => (await this.#requests.status(xid)).status === GlobalStatus.Committing
    const end = async (xid: string) => {
      while (this.#expected.get(xid) && isConnected() && (await isCommitting(xid))) await sleep(POLL_MS)
    }
    await Promise.allSettled(this.#expected.keys().map(end))
  }
}
