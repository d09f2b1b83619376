// The commits for which a launcher does not wait, because they change nothing that its caller could read: those of
// saga steps and messages. Only `close()` and a message's `pending()` wait for them, and they do so here.
import { RecentMap } from '../../../tc-core/base/collections.ts'
import { MAX_CALLS_IN_LINE } from '../../../tc-core/base/limits.ts'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import { backoff, withDeadline } from '../../../tc-core/base/timing.ts'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import type { Branch, Resources } from '../connection/resource.ts'
import type { Transactions } from '../transactions/transaction.ts'

/**
 * The most transactions whose commits are expected. A commit may go to another process, and its entry would then stay
 * here. The coordinator lets no more calls than this wait for one resource.
 */
const REMEMBERED_TRANSACTIONS = MAX_CALLS_IN_LINE
/** The first and the longest pause between two questions about a transaction (ms). */
const PAUSES = [10, 500] as const

interface Expected {
  readonly branchIds: Set<bigint>
  readonly ended: PromiseWithResolvers<void>
  /** All who wait for the transaction share its questions. */
  asking?: Promise<'undecided' | 'retrying' | 'ended'> | undefined
}

export class UnseenCommits {
  /** Called when an expected commit has ended, here or in another process. */
  onProgress = () => {}
  readonly #transactions: Transactions
  readonly #resources: Resources
  readonly #expected = new RecentMap<string, Expected>(REMEMBERED_TRANSACTIONS)
  /** The transaction for which `finish` is waiting, and all behind it. */
  #unfinished: string[] = []

  constructor(transactions: Transactions, resources: Resources) {
    this.#transactions = transactions
    this.#resources = resources
  }

  /** The XIDs for which `finish` is still waiting. */
  get unfinished(): string[] {
    return this.#unfinished.filter((xid) => this.#expected.get(xid))
  }

  expect({ xid, branchId }: Branch): void {
    const expected = this.#expected.get(xid) ?? { branchIds: new Set(), ended: Promise.withResolvers() }
    expected.branchIds.add(branchId)
    this.#expected.set(xid, expected)
  }

  /** Phase two of the branch has ended in this process. */
  finished({ xid, branchId }: Branch): void {
    const branchIds = this.#expected.get(xid)?.branchIds
    if (!branchIds?.delete(branchId)) return
    if (branchIds.size === 0) this.#forget(xid)
    this.onProgress()
  }

  /**
   * Resolves when each commit has come here, or the coordinator says that it is not under way: its transaction is
   * undecided, has ended, or has failed. Never rejects.
   */
  async ended(): Promise<void> {
    if (this.#mayWait) for (const xid of this.#expected.keys()) if (!(await this.#await(xid))) return
  }

  /** Like `ended`, but also waits for the retries of commits that have failed. */
  async finish(): Promise<void> {
    if (!this.#mayWait) return
    this.#unfinished = this.#expected.keys()
    for (let rounds = 1; this.#unfinished.length > 0; rounds++) {
      const retried: string[] = []
      for (const xid of this.#unfinished) {
        const outcome = await this.#await(xid)
        if (!outcome) return
        if (outcome === 'retrying') retried.push(xid)
      }
      this.#unfinished = retried
      if (retried.length > 0) await this.#pause(this.#expected.get(retried.at(-1)!), backoff(rounds, ...PAUSES))
    }
  }

  /**
   * False inside a handler of phase two or an open transaction, where waiting could deadlock. The expected commits may
   * be waiting for that handler, for another handler that waits here too, or for the rows of that transaction.
   */
  get #mayWait(): boolean {
    const { kind, servedXid } = this.#transactions.place()
    return !servedXid && kind !== 'working'
  }

  /** Resolves with undefined if the coordinator cannot be asked. */
  async #await(xid: string): Promise<Awaited<Expected['asking']>> {
    const expected = this.#expected.get(xid)
    if (!expected) return 'ended'
    expected.asking ??= this.#ask(xid, expected).finally(() => (expected.asking = undefined))
    return expected.asking.catch(() => undefined)
  }

  async #ask(xid: string, expected: Expected): NonNullable<Expected['asking']> {
    for (let questions = 1; expected.branchIds.size > 0; questions++) {
      if (!this.#resources.isConnected) throw new Error('no commit can come')
      const { outcome, status } = await this.#transactions.requests.status(xid)
      if (outcome === 'open') return 'undecided'
      if (status === GlobalStatus.CommitRetrying) return 'retrying'
      if (status !== GlobalStatus.Committing) break
      await this.#pause(expected, backoff(questions, ...PAUSES))
    }
    this.#forget(xid)
    this.onProgress()
    return 'ended'
  }

  async #pause(expected: Expected | undefined, ms: number): Promise<void> {
    if (expected) await withDeadline(systemRuntime, ms, expected.ended.promise)
  }

  #forget(xid: string): void {
    this.#expected.get(xid)?.ended.resolve()
    this.#expected.delete(xid)
  }
}
