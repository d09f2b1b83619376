// The commits for which a launcher does not wait, because they change nothing that its caller could read: those of
// saga steps and messages. Two things that this wait would ensure are ensured here instead. The caller hears of a step
// that the database has lost, and a client that closes at once has finished its branches.
import { setTimeout as sleep } from 'node:timers/promises'
import { RecentMap } from '../../../tc-core/base/collections.ts'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import type { Outcome } from '../common/errors.ts'
import type { Branch } from '../connection/resource.ts'
import type { ManagedTransaction, OpenBranch, TransactionRequests } from '../transactions/transaction.ts'
import type { Fence } from './fence/fence.ts'

/** The bound is needed because commits may go to another process. */
const REMEMBERED_TRANSACTIONS = 1_000
const POLL_MS = 10

interface Step {
  readonly fence: Fence
  readonly branch: Branch
  /** Resolves when the fence has noted the step's success. */
  readonly noted: Promise<unknown>
}

export class UnseenCommits {
  readonly #requests: TransactionRequests
  /** By XID. */
  readonly #expected = new RecentMap<string, Expected>(REMEMBERED_TRANSACTIONS)

  constructor(requests: TransactionRequests) {
    this.#requests = requests
  }

  /** For a launcher's branch whose phase-one handler has succeeded. */
  expect(transaction: ManagedTransaction, branch: Branch, fence: Fence | undefined, noted: Promise<unknown>): void {
    const expected = transaction.openBranch(this, (owner) => new Expected(owner))
    this.#expected.set(branch.xid, expected)
    expected.branchIds.add(branch.branchId)
    if (fence) expected.steps.push({ fence, branch, noted })
  }

  /** Phase two of the branch has ended in this process. */
  finished({ xid, branchId }: Branch): void {
    const branchIds = this.#expected.get(xid)?.branchIds
    if (branchIds?.delete(branchId) && branchIds.size === 0) this.#expected.delete(xid)
  }

  /**
   * Resolves when each commit has come here, or the coordinator says that it has ended elsewhere or has failed. Never
   * rejects.
   * @param isConnected without a connection, no commit can come
   */
  async ended(isConnected: () => boolean): Promise<void> {
    const isCommitting = async (xid: string) => (await this.#requests.status(xid)).status === GlobalStatus.Committing
    const end = async (xid: string) => {
      while (this.#expected.get(xid)?.isCommitted && isConnected() && (await isCommitting(xid))) await sleep(POLL_MS)
    }
    await Promise.allSettled(this.#expected.keys().map(end))
  }
}

/** The unseen commits of one transaction. */
class Expected implements OpenBranch {
  readonly branchIds = new Set<bigint>()
  readonly steps: Step[] = []
  isCommitted = false
  #transaction: ManagedTransaction | undefined

  constructor(transaction: ManagedTransaction) {
    this.#transaction = transaction
  }

  async prepare(): Promise<void> {
    if (this.steps.length > 0) await this.#transaction!.withinTimeout(this.#checkSteps())
  }

  async #checkSteps(): Promise<void> {
    await Promise.all(this.steps.map(({ noted }) => noted))
    const byFence = Map.groupBy(this.steps, ({ fence }) => fence)
    await Promise.all(Array.from(byFence, ([fence, steps]) => fence.assertPrepared(steps.map(({ branch }) => branch))))
  }

  async abort(): Promise<void> {}

  async settle(outcome: Outcome): Promise<void> {
    this.isCommitted = outcome === 'committed'
    this.#transaction = undefined
    this.steps.length = 0
  }
}
