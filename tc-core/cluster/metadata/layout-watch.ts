// Follows the cluster log for a single process. Workers or nodes that use the same store for a while may add fragments,
// and their transactions are this process's when it leads again. The log also tells whether the store is still the
// same.

import type { Logger } from '../../base/logger.ts'
import { type Clock, every } from '../../base/runtime.ts'
import type { StoreFailure } from '../../base/store-failure.ts'
import { reportLoss } from '../../replication/anchor.ts'
import { lostId } from '../../replication/gaps.ts'
import type { Journal } from '../../replication/journal.ts'
import { Keys } from '../../replication/keys.ts'
import { lossProofOf } from '../../replication/loss-proof.ts'
import { Abandoned } from '../../replication/slot.ts'
import type { Storage, StorageError } from '../../storage/common/port.ts'
import { type Grown, SEVERAL_STORES } from './bootstrap.ts'
import { ClusterLog } from './cluster-log.ts'

const POLL_INTERVAL_MS = 1_000

export interface LayoutWatchOptions {
  readonly storage: Storage
  readonly journal?: Journal
  /** The id that the store had at the start; empty if it was not read. */
  readonly storeId: string
  readonly cluster: string
  readonly node: string
  readonly writer: bigint
  readonly clock: Clock
  readonly logger: Logger
  onLoss(error: StorageError): void
  /** The log has changed. False: the process cannot act on it now, and is asked again. */
  adopt(layout: Grown): boolean
}

export class LayoutWatch {
  /** Why the last call of the store failed; null if it did not. */
  storeFailure: StoreFailure | null = null
  readonly #options: LayoutWatchOptions
  readonly #log: ClusterLog
  /** The version of the log that the process has acted on. */
  #adopted = 0
  #failure = ''
  #isStopped = false
  #cancel = () => {}

  constructor(options: LayoutWatchOptions) {
    const { storage, cluster, node, writer, clock, onLoss } = options
    this.#options = options
    this.#log = new ClusterLog({
      lane: storage.lane('meta'),
      storage,
      onLoss,
      journal: options.journal,
      cluster,
      node,
      writer,
      now: () => clock.steady(),
      sleep: (ms) => clock.sleep(ms),
      onTrouble: (error) => {
        this.storeFailure = error
      },
      abandoned: () => this.#isStopped
    })
  }

  /** The full id of the data that this process has. */
  get fullId(): string {
    const { storeId } = this.#options
    return storeId === '' || storeId === this.#log.storeId ? this.#log.fullId : storeId
  }

  start(): void {
    void this.#poll(this.#log.readOn())
    this.#cancel = every(this.#options.clock, POLL_INTERVAL_MS, () => this.#poll(this.#log.readOn()))
  }

  stop(): void {
    this.#isStopped = true
    this.#cancel()
  }

  /** The number of fragments, as of a moment after this call; null if the log cannot be read. */
  async countFragments(): Promise<number | null> {
    return (await this.#poll(this.#log.readToEnd())) ? this.#log.state.total : null
  }

  async #poll(reading: Promise<void>): Promise<boolean> {
    const { storeId, cluster, storage, adopt, logger } = this.#options
    const log = this.#log
    try {
      await reading
      const isOther = storeId !== '' && log.storeId !== storeId
      if (isOther && (log.version > 0 || lossProofOf({ storage }) === 'read'))
        reportLoss(this.#options, lostId(new Keys(cluster, 'meta'), storeId))
      if (isOther) return false
      // The logs of the added fragments are elsewhere, and would look empty here.
      if (log.state.stores.count > 1) throw new Error(SEVERAL_STORES)
      if (log.version > this.#adopted && adopt(log.state)) this.#adopted = log.version
      return true
    } catch (error) {
      const { message } = error as Error
      if (!(error instanceof Abandoned) && message !== this.#failure)
        logger.error({ err: error }, 'the cluster log cannot be read')
      this.#failure = message
      return false
    }
  }
}
