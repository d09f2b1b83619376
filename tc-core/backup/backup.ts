// Copies a running cluster's data from its stores to a file. Only a final backup writes to a store: the note that halts
// it.
//
// First all fragments are copied and followed, which takes most of the time. Then their ends are read a few times in
// quick succession to find a consistent cut (cut.ts). The cut counts only if the cluster log has not changed meanwhile,
// so that the file has the layout that was valid for it.

import { SeataError } from '../base/errors.ts'
import type { Clock } from '../base/runtime.ts'
import { BEING_REPAIRED } from '../base/store-failure.ts'
import type { ClusterLog } from '../cluster/metadata/cluster-log.ts'
import { addReport, HALT_MS, isAbout } from '../cluster/metadata/halt.ts'
import type { StoreLayout } from '../cluster/metadata/store-layout.ts'
import { findStores } from '../cluster/stores/identity.ts'
import { isWanted } from '../link/store-id.ts'
import type { LogAccess } from '../replication/context.ts'
import { firstKeyOf, missingRecord } from '../replication/gaps.ts'
import { Keys } from '../replication/keys.ts'
import { findLastAcrossGaps } from '../replication/last-key.ts'
import { decodeRecord } from '../replication/record.ts'
import { readAll, retry } from '../replication/slot.ts'
import { chunked, type Storage } from '../storage/common/port.ts'
import { consistentCut } from './cut.ts'
import { type BackupWriter, keysInFile, type Summary } from './file.ts'
import { FragmentCopy } from './fragment-copy.ts'
import type { HistoryCopyOptions } from './history-copy.ts'
import { findOpenCall } from './open-call.ts'
import { StoreCalls } from './store-calls.ts'

export interface BackupOptions extends HistoryCopyOptions {
  readonly cluster: string
  /** If not empty, a store with another id is refused. */
  readonly storeId?: string
  /** Halts the store first, so that no process goes on with the data that is left behind. */
  readonly isFinal?: boolean
  readonly first: Storage
  /** Opens the further stores, in any order. */
  further(layout: StoreLayout): Promise<readonly Storage[]>
  readonly clock: Pick<Clock, 'now' | 'steady' | 'sleep'>
  /** Called many times a second. */
  progress(copied: number, fragments: number): void
}

/** A cut takes three rounds, and more only if locks arrive late. */
const MAX_ROUNDS = 10
export const MAX_CUTS = 50
/** How often the fragments that are already copied read their new records, so that no trim overtakes them (ms). */
const FOLLOW_MS = 50
/** Records of the cluster log in one read. */
const BATCH = 31

/** Finishes the file. Rejects with SEATA_BACKUP_FAILED, or because a store is missing or its data is damaged. */
export function backUp(file: BackupWriter, options: BackupOptions): Promise<Summary> {
  const calls = new StoreCalls(options.cluster, options.clock)
  return calls.run('SEATA_BACKUP_FAILED', () => new Backup(file, options, calls).run())
}

class Backup {
  readonly #file: BackupWriter
  readonly #options: BackupOptions
  readonly #calls: StoreCalls
  readonly #log: ClusterLog
  readonly #groups: LogAccess
  #groupRecords = 0
  readonly #copies: FragmentCopy[] = []

  constructor(file: BackupWriter, options: BackupOptions, calls: StoreCalls) {
    this.#file = file
    this.#options = options
    this.#calls = calls
    this.#log = calls.clusterLog(options.first, 'backup')
    this.#groups = calls.access(options.first, 'groups')
  }

  async run(): Promise<Summary> {
    const { cluster, first, clock, isFinal } = this.#options
    const { state } = this.#log
    await this.#readLayout()
    await this.#checkStore()
    await this.#checkHalt(await this.#addFragments())
    if (isFinal) await this.#halt()
    for (let attempt = 0; attempt < MAX_CUTS; attempt++) {
      await this.#addFragments()
      await this.#copyFragments()
      const version = await this.#readLayout()
      if (state.stores.known > this.#copies.length) continue
      const at = clock.now()
      const cut = await this.#findCut()
      const isValid = (await this.#readLayout()) === version && cut !== null
      for (const [fragment, copy] of this.#copies.entries()) copy.release(isValid ? cut[fragment] : undefined)
      if (!isValid) continue
      const meta = this.#calls.access(first, 'meta')
      await this.#copyRecords('meta', meta, this.#log.version)
      await this.#copyRecords('groups', this.#groups, this.#groupRecords)
      const summary = {
        cluster,
        storeId: this.#log.storeId,
        at,
        fragments: state.total,
        stores: state.stores.count,
        ...(isFinal && { isFinal })
      }
      this.#file.finish(summary)
      return summary
    }
    throw new SeataError('SEATA_BACKUP_FAILED', [`the cluster changed during each of ${MAX_CUTS} attempts: try again`])
  }

  async #checkStore(): Promise<void> {
    const { cluster, first, storeId } = this.#options
    if (this.#log.version === 0) {
      const witness = await firstKeyOf(this.#groups, new Keys(cluster, 0))
      if (witness) throw missingRecord(new Keys(cluster, 'meta').entry(1), witness)
      const why = `${first.url} has no data of the cluster ${cluster}: check the options kv and cluster`
      throw new SeataError('SEATA_BACKUP_FAILED', [why])
    }
    if (storeId && !isWanted(this.#log.fullId, storeId))
      throw new SeataError('SEATA_STORE_WRONG', [storeId, cluster, `it has the id ${this.#log.fullId}`])
  }

  /**
   * Refuses a store that is halted or being repaired. A restore would hide its loss, and scheduled backups of it would
   * push out the good ones.
   */
  async #checkHalt(stores: readonly Storage[]): Promise<void> {
    for (const storage of stores) {
      const reports = (await this.#calls.identityOf(storage)).reports.filter((one) => isAbout(one, this.#log.fullId))
      const loss = reports.find(({ kind }) => kind === 'lost')
      if (loss) throw new SeataError('SEATA_STORE_LOST_DATA', [loss.evidence])
      if (reports[0] && !this.#options.isFinal) throw new SeataError('SEATA_STORE_MOVED', [reports[0].evidence])
    }
    const call = await findOpenCall(this.#calls.access(this.#options.first, 'meta'), this.#log.fullId)
    if (call) throw new SeataError('SEATA_BACKUP_FAILED', [`${BEING_REPAIRED}: ${call.evidence}`])
  }

  async #halt(): Promise<void> {
    const { cluster, first, clock } = this.#options
    const [access, at] = [this.#calls.access(first, 'meta'), clock.now()]
    const evidence = `a final backup was begun at ${new Date(at).toISOString()}`
    await retry(access, () =>
      addReport(access.lane, cluster, {
        kind: 'moved',
        id: this.#log.fullId,
        node: 'backup',
        at,
        evidence,
        fragments: []
      })
    )
    await clock.sleep(HALT_MS)
  }

  /**
   * Reads the cluster log and the log of the groups' moves. Resolves with a number that grows with each record of
   * either.
   */
  async #readLayout(): Promise<number> {
    await this.#log.readOn()
    const last = await findLastAcrossGaps(this.#groups, (n) => this.#groups.keys.entry(n), this.#groupRecords)
    this.#groupRecords = last?.n ?? this.#groupRecords
    return this.#log.version + this.#groupRecords
  }

  /** Removed fragments are copied too: their logs continue if they are added again. */
  async #addFragments(): Promise<Storage[]> {
    const { first, further } = this.#options
    const layout = this.#log.state.stores
    const stores = await findStores(this.#log, first, await further(layout), this.#calls.identityOf)
    for (let fragment = this.#copies.length; fragment < layout.known; fragment++) {
      const access = this.#calls.access(stores[layout.of(fragment)]!, fragment)
      this.#copies.push(new FragmentCopy(fragment, access, this.#file, this.#options))
    }
    return stores
  }

  async #copyFragments(): Promise<void> {
    const { clock, progress } = this.#options
    const copies = this.#copies
    let copied = 0
    let isOver = false
    const updates = copies.map((copy) => copy.update().then(() => void copied++))
    const ended = Promise.all(updates).finally(() => (isOver = true))
    const meanwhile = async (step: () => void | Promise<void>) => {
      while (!isOver) {
        await step()
        await Promise.race([clock.sleep(FOLLOW_MS), ended])
      }
    }
    const following = copies.map((copy, i) => updates[i]!.then(() => meanwhile(() => copy.update())))
    await Promise.all([ended, ...following, meanwhile(() => progress(copied, copies.length))])
  }

  /**
   * Resolves with how many held records of each fragment belong to the backup; with null if no cut was found. The first
   * round of reads gives the minimum. The causes of a record were written before it, so the next round after it reads
   * them all. A cut is therefore complete if it takes nothing from the last round.
   */
  async #findCut(): Promise<number[] | null> {
    const copies = this.#copies
    const readRound = async () => {
      await Promise.all(copies.map((copy) => copy.readOn()))
      return copies.map(({ held }) => held!.length)
    }
    for (const copy of copies) copy.held = []
    const least = await readRound()
    for (let round = 1, before = least; round < MAX_ROUNDS; round++) {
      const ends = await readRound()
      if (copies.some(({ isRestarted }) => isRestarted)) return null
      const cut = consistentCut(
        copies.map(({ held }) => held!),
        least
      )
      if (cut.every((count, fragment) => count <= before[fragment]!)) return cut
      before = ends
    }
    return null
  }

  /** Copies the first `count` records of a log that is never trimmed. */
  async #copyRecords(log: string, access: LogAccess, count: number): Promise<void> {
    const all = Array.from({ length: count }, (_, i) => access.keys.entry(i + 1))
    let index = 0
    for (const names of chunked(all, BATCH)) {
      for (const [i, bytes] of (await readAll(access, names)).entries()) {
        if (!bytes) throw missingRecord(names[i]!, all.at(-1)!)
        decodeRecord(bytes, ++index, names[i]!)
        this.#file.put(keysInFile(log).entry(index), bytes)
      }
    }
  }
}
