// Writes down a loss that this process has noticed, with what it still remembers, so that a restart does not accept it
// silently.

import { recordOf, transactionsIn } from '../backup/loss/known-transactions.ts'
import type { Clock } from '../base/runtime.ts'
import { addReport, Halted, type KnownFragment, packTransactions } from '../cluster/metadata/halt.ts'
import type { Replica } from '../replica/replica.ts'
import { DataLost } from '../replication/anchor.ts'
import type { Journal } from '../replication/journal.ts'
import { Keys } from '../replication/keys.ts'
import type { Storage, StorageError } from '../storage/common/port.ts'

/** Transactions in one report. All reports together have to fit into one value of any store. */
export const MAX_XIDS = 400
const MAX_RECENT_BYTES = 80 * 1024
const RETRY_MS = 100
/**
 * A report is written this many times, because nodes notice a loss at the same moment, and overwrite each other's
 * reports.
 */
const ROUNDS = 4

/** What a node knows of its data. */
export interface Holdings {
  fullId(): string
  stores(): number
  replicasIn(store: number): (readonly [fragment: number, replica: Replica])[]
  closed(): boolean
}

export class LossRecorder {
  /** The first loss of each store. */
  readonly errors = new Map<number, StorageError>()
  readonly #process: { readonly cluster: string; readonly node: string; readonly clock: Clock }
  readonly #holdings: Holdings
  readonly #journal: Journal

  constructor(cluster: string, node: string, clock: Clock, holdings: Holdings, journal: Journal) {
    this.#journal = journal
    this.#process = { cluster, node, clock }
    this.#holdings = holdings
  }

  /** Adds this node's report to the store's halt note, once for each store. Never rejects. */
  async record(storage: Storage, store: number, error: StorageError): Promise<void> {
    if (this.errors.has(store)) return
    this.errors.set(store, error)
    const { cluster, node, clock } = this.#process
    const fragments = this.#fragmentsIn(store)
    const earlier = error instanceof Halted ? error.report : null
    const [id, stores] = [this.#holdings.fullId(), this.#holdings.stores()]
    // A report about other data stops only the node with its author's name. If it were repeated with this store's id,
    // it would stop all nodes.
    if (earlier && (earlier.kind === 'moved' || earlier.id !== id || fragments.length === 0)) return
    const evidence = earlier?.evidence ?? (error instanceof DataLost ? error.evidence : error.message)
    const report = { kind: 'lost', id, node, at: clock.now(), evidence, stores, fragments } as const
    const lane = storage.lane('meta')
    for (let added = 0; added < ROUNDS && !this.#holdings.closed(); await clock.sleep(RETRY_MS))
      added += await addReport(lane, cluster, report, added > 0 || earlier !== null).then(
        () => 1,
        () => 0
      )
  }

  /**
   * Notes in the first store that another copy of the data is in use. Never rejects: the caller repeats this until the
   * node has read the note.
   */
  async recordMove(storage: Storage, evidence: string): Promise<void> {
    if (this.errors.has(0)) return
    const { cluster, node, clock } = this.#process
    const id = this.#holdings.fullId()
    const report = { kind: 'moved', id, node, at: clock.now(), evidence, fragments: [] } as const
    await addReport(storage.lane('meta'), cluster, report).catch(() => {})
  }

  #fragmentsIn(store: number): KnownFragment[] {
    const replicas = this.#holdings.replicasIn(store).filter(([, { reached }]) => reached.index > 0)
    const share = Math.floor(MAX_XIDS / replicas.length)
    return replicas.map(([fragment, { reached, roughState }]) => {
      // If not all XIDs fit, the newest are kept, because these are the ones that a store loses.
      const xids = Array.from(roughState.sessions.values(), ({ xid }) => xid)
      const records = this.#journal.recordsOf(new Keys(this.#process.cluster, fragment))
      const from = records.findLast(({ n }, i) => records[i - 1]?.n !== n - 1)?.n ?? reached.index + 1
      const open = xids.slice(-MAX_RECENT_BYTES).map((xid) => [xid, 0, 0] as const)
      const recent = packTransactions(
        [...open, ...transactionsIn(records.map(recordOf))],
        from,
        MAX_RECENT_BYTES / replicas.length
      )
      return { fragment, index: reached.index, xids: xids.slice(Math.max(0, xids.length - share)), ...recent }
    })
  }
}
