// Keeps the record of transaction groups for the gateways, and counts their open transactions.

import { lazy } from '../base/lazy.ts'
import type { Clock } from '../base/runtime.ts'
import type { GroupLog } from '../cluster/metadata/group-log.ts'
import type { GroupAnswer, GroupChange, GroupRecord, OpenInFragment } from '../link/group-state.ts'
import type { Replica } from '../replica/replica.ts'
import { Abandoned } from '../replication/slot.ts'
import type { Storage, StorageError } from '../storage/common/port.ts'
import { openInFragments } from './open-transactions.ts'

const groupLog = lazy<typeof import('../cluster/metadata/group-log.ts')>(
  import.meta,
  '../cluster/metadata/group-log.ts'
)

/** How long a change may take (ms). */
const CHANGE_MS = 4_000

export interface GroupKeeperOptions {
  readonly storage: Storage
  readonly onLoss?: (error: StorageError) => void
  readonly cluster: string
  readonly node: string
  readonly writer: bigint
  readonly clock: Clock
  readonly replicas: () => Iterable<readonly [fragment: number, replica: Replica]>
  readonly closed: () => boolean
}

export class GroupKeeper implements GroupRecord {
  readonly #options: GroupKeeperOptions
  /** Opened when needed: most clusters have no other upstream. */
  #log: GroupLog | null = null

  constructor(options: GroupKeeperOptions) {
    this.#options = options
  }

  #open(): GroupLog {
    const { storage, onLoss, cluster, node, writer, clock, closed } = this.#options
    return new (groupLog().GroupLog)({
      lane: storage.lane('groups'),
      storage,
      onLoss,
      cluster,
      node,
      writer,
      sleep: (ms) => clock.sleep(ms),
      onTrouble: () => {},
      abandoned: closed
    })
  }

  /** Rejects if the store does not answer in time. Then it is not known whether the change was written. */
  async change(change: GroupChange): Promise<GroupAnswer> {
    const { clock } = this.#options
    const until = clock.steady() + CHANGE_MS
    this.#log ??= this.#open()
    try {
      return await this.#log.change(change, () => clock.steady() > until)
    } catch (error) {
      throw error instanceof Abandoned ? new Error('the store does not answer') : error
    }
  }

  openTransactions(groups: readonly string[]): Promise<OpenInFragment[]> {
    return openInFragments(this.#options.replicas(), groups, this.#options.clock)
  }
}
