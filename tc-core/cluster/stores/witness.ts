// Notices that one of several stores has gone back in time while no node was running. Each store keeps how far the logs
// in the others have got, and further stores also keep a copy of the cluster log. Only confirmed records are named, so
// a note stays true however late it is written.

import type { Clock } from '../../base/runtime.ts'
import { ANY_VALUE, type Anchor, explainMissing, recordAnchor } from '../../replication/anchor.ts'
import type { LogAccess } from '../../replication/context.ts'
import { unlessDamaged } from '../../replication/damage.ts'
import { Keys } from '../../replication/keys.ts'
import { lossProofOf } from '../../replication/loss-proof.ts'
import { decodeRecord } from '../../replication/record.ts'
import { retry } from '../../replication/slot.ts'
import type { Lane, Storage } from '../../storage/common/port.ts'
import type { ClusterLog } from '../metadata/cluster-log.ts'
import { FIRST_STORE } from '../metadata/store-layout.ts'
import { parseNote } from '../metadata/stored-note.ts'

/** Time between two notes (ms). A store that has lost less may go unnoticed. */
const NOTE_MS = 1_000
/** Records of the cluster log that are copied in one round. */
const BATCH = 30

export interface Seen {
  /** The last record of the cluster log that this store has a copy of. */
  copied: number
  /** The last known record of each fragment. */
  readonly ends: Record<number, number>
}

function isIntact({ copied, ends }: Seen): boolean {
  const hasFragments = typeof ends === 'object' && Object.keys(ends).every((fragment) => /^\d+$/.test(fragment))
  return hasFragments && [copied, ...Object.values(ends)].every((index) => Number.isSafeInteger(index) && index >= 0)
}

/** Rejects with StorageError. */
export async function readSeen(lane: Lane, keys: Keys): Promise<Seen> {
  const note = await lane.get(keys.seen)
  // A damaged note proves nothing, and is soon written again.
  return parseNote<Seen>(note, isIntact) ?? { copied: 0, ends: {} }
}

export interface WitnessOptions {
  readonly cluster: string
  readonly node: string
  readonly clock: Clock
  readonly log: ClusterLog
  /** The store that keeps the notes. */
  readonly storage: Storage
  /** The id of that store, or FIRST_STORE. */
  readonly id: string
  access(store: number): Pick<LogAccess, 'onLoss'> & { readonly storage: Storage }
  /** The last record of each fragment that this node has. */
  ends(): (readonly [fragment: number, index: number])[]
  /**
   * True once the node has closed, or knows of a loss. It then writes no notes, because they must not outlast an
   * operator's acceptance of the loss.
   */
  abandoned(): boolean
}

export class Witness {
  /** Resolves when the other stores have every record that this store's note names, or their loss has been reported. */
  readonly checked: Promise<unknown>
  readonly #options: WitnessOptions
  readonly #own: LogAccess
  readonly #first: LogAccess
  #mayWrite = false
  #writing: Promise<void> | null = null
  #noted = { at: Number.NEGATIVE_INFINITY, version: 0, ends: '' }

  constructor(options: WitnessOptions) {
    this.#options = options
    this.#own = this.#accessTo('meta', options)
    this.#first = this.#accessTo('meta', options.access(0))
    this.checked = this.#check().catch(() => {})
  }

  get id(): string {
    return this.#options.id
  }

  #accessTo(name: number | string, { storage, onLoss }: ReturnType<WitnessOptions['access']>): LogAccess {
    const { cluster, clock, abandoned } = this.#options
    const [lane, keys] = [storage.lane('witness'), new Keys(cluster, name)]
    return { storage, onLoss, lane, keys, abandoned, sleep: (ms) => clock.sleep(ms), onTrouble: () => {} }
  }

  async #check(): Promise<void> {
    const { log, access } = this.#options
    const { lane, keys } = this.#own
    const { copied, ends } = await retry(this.#own, () => readSeen(lane, keys))
    const copy = copied > 0 && (await retry(this.#own, () => lane.get(keys.copy(copied))))
    const record = copy && unlessDamaged(() => decodeRecord(copy, copied, ''))
    if (record) await this.#expect(this.#first, recordAnchor(keys, record))
    this.#mayWrite = true
    const { stores } = log.state
    const known = Object.entries(ends).filter(([fragment]) => Number(fragment) < stores.known)
    await Promise.all(
      known.map(([fragment, index]) => {
        const other = this.#accessTo(fragment, access(stores.of(Number(fragment))))
        return this.#expect(other, { key: other.keys.entry(index), prefix: ANY_VALUE, trimmedAt: index })
      })
    )
  }

  async #expect(log: LogAccess, anchor: Anchor): Promise<unknown> {
    if (lossProofOf(log) === 'read') return explainMissing(log, anchor)
    // A read that shows a value written just now is not stale.
    const { node, id, clock } = this.#options
    const probe = { key: log.keys.probe(`${node}:${id}`), bytes: Buffer.from(`${clock.now()} ${anchor.key}`) }
    await retry(log, () => log.lane.set(probe.key, probe.bytes))
    await explainMissing(log, anchor, probe)
    return log.lane.delete([probe.key])
  }

  /** To be called often. A change of the cluster is copied at once. */
  tick(): void {
    const { clock, log } = this.#options
    if (log.version > this.#noted.version || clock.steady() - this.#noted.at >= NOTE_MS) void this.#note()
  }

  /** Notes the present state. Never rejects. */
  async flush(): Promise<void> {
    await this.#writing
    await this.#note()
  }

  #note(): Promise<void> {
    // After a failure, the next round tries again.
    return (this.#writing ??= this.#write()
      .catch(() => void (this.#noted.ends = ''))
      .finally(() => (this.#writing = null)))
  }

  async #write(): Promise<void> {
    const { clock, log, id, abandoned } = this.#options
    if (!this.#mayWrite || abandoned()) return
    const { lane, keys } = this.#own
    const [before, ends] = [this.#noted, this.#options.ends().filter(([, index]) => index > 0)]
    const noted = (this.#noted = { at: clock.steady(), version: log.version, ends: JSON.stringify(ends) })
    if (noted.version === before.version && noted.ends === before.ends) return
    const seen = await readSeen(lane, keys)
    for (const [fragment, index] of ends) seen.ends[fragment] = Math.max(index, seen.ends[fragment] ?? 0)
    if (id !== FIRST_STORE && seen.copied < noted.version)
      noted.version = seen.copied = await this.#copy(seen.copied, noted.version)
    if (!abandoned()) await lane.set(keys.seen, Buffer.from(JSON.stringify(seen)))
  }

  /** Copies the next records of the cluster log. Resolves with the index of the last one. */
  async #copy(copied: number, version: number): Promise<number> {
    const { lane, keys } = this.#own
    const names = Array.from({ length: Math.min(BATCH, version - copied) }, (_, i) => keys.entry(copied + 1 + i))
    const values = await this.#first.lane.getMany(names)
    const records = values.includes(null) ? values.slice(0, values.indexOf(null)) : values
    await Promise.all(records.map((bytes, i) => lane.set(keys.copy(copied + 1 + i), bytes!)))
    return copied + records.length
  }
}
