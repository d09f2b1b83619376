// Keeps the record of transaction groups for the gateways, and counts their open transactions.

import { lazy } from '../base/lazy.ts'
import type { Clock } from '../base/runtime.ts'
import type { GroupLog } from '../cluster/metadata/group-log.ts'
import { openTransactions } from '../core/inspect/open-transactions.ts'
import {
  expectedWait,
  type GroupAnswer,
  type GroupChange,
  type GroupRecord,
  type OpenInFragment
} from '../link/group-state.ts'
import type { Replica } from '../replica/replica.ts'
import type { Journal } from '../replication/journal.ts'
import { Abandoned } from '../replication/slot.ts'
import type { Storage, StorageError } from '../storage/common/port.ts'

const groupLog = lazy<typeof import('../cluster/metadata/group-log.ts')>(
  import.meta,
  '../cluster/metadata/group-log.ts'
)

/** How long a change may take (ms). */
const CHANGE_MS = 4_000

export interface GroupKeeperOptions {
  readonly storage: Storage
  readonly journal?: Journal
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
      journal: this.#options.journal,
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

/** Limit for the XIDs that are listed as examples for the operator. */
const MAX_NAMED = 5

/** Counts the open transactions of these groups in each fragment that this node leads throughout the count. */
async function openInFragments(
  replicas: Iterable<readonly [fragment: number, replica: Replica]>,
  groups: readonly string[],
  clock: Clock
): Promise<OpenInFragment[]> {
  const found: OpenInFragment[] = []
  for (const [fragment, replica] of replicas) {
    const { led } = replica
    if (!led) continue
    // Ask for the spares before counting. The count pauses now and then, and may miss a spare that becomes a
    // transaction meanwhile. Afterwards, that one would no longer be among the spares either.
    const adoptableMs = led.spares.adoptableFor(groups, clock.now())
    let open = 0
    let oldest = 0
    let wait = 0
    const xids: string[] = []
    for (const session of openTransactions(led.state, new Set(groups))) {
      if (!session) {
        await clock.sleep(0)
        continue
      }
      open++
      const now = clock.now()
      const age = now - session.beginTime
      oldest = Math.max(oldest, age)
      wait = Math.max(wait, expectedWait(age, session.deadline - now))
      if (xids.length < MAX_NAMED) xids.push(session.xid)
    }
    if (replica.led?.state === led.state)
      found.push({ fragment, term: led.term, open, oldest, wait, xids, adoptableMs })
  }
  return found
}
