// The cluster's own log: members, fragments, placement. Every node reads it, and any node may write the next record. A
// record is decided on the state just before it and written only if its index is free, so the log needs no leader: a
// node that is too late reads on and decides again. There is one record for each change of the cluster, and records are
// never trimmed. A start skips most of them: see checkpoint.ts.

import { Writer } from '../../base/bytes.ts'
import { SeataError } from '../../base/errors.ts'
import { invariant } from '../../base/invariant.ts'
import { lastingCopy } from '../../base/lasting-copy.ts'
import { SharedRuns } from '../../base/shared-runs.ts'
import { Protocol, UnsupportedProtocol } from '../../link/protocol.ts'
import { generationOf, isWanted, storeIdOf, withGeneration } from '../../link/store-id.ts'
import { type Anchor, explainMissing, recordAnchor, writeAnchored } from '../../replication/anchor.ts'
import type { LogAccess } from '../../replication/context.ts'
import { firstKeysOf, keysBeyond, missingRecord, proveGap } from '../../replication/gaps.ts'
import { Keys } from '../../replication/keys.ts'
import { confirmRecords } from '../../replication/late-writes.ts'
import { lossProofOf, readCurrent } from '../../replication/loss-proof.ts'
import { decodeRecord, encodeRecord, type Header, RecordKind } from '../../replication/record.ts'
import { Abandoned, retry } from '../../replication/slot.ts'
import { isExpected } from '../../storage/common/port.ts'
import { CHECKPOINT_FORMAT, decodeCheckpoint, digestOf, encodeCheckpoint, loadCheckpoint } from './checkpoint.ts'
import {
  type ClusterEffect,
  ClusterState,
  ProtocolConfirmed,
  readClusterEffects,
  writeClusterEffects
} from './cluster-state.ts'
import { bindingReport, codeOf, Halted, reportsIn } from './halt.ts'
import { FIRST_STORE } from './store-layout.ts'
import { withStores } from './with-stores.ts'

/** Reads and changes reject with this once the node is closing. */
export { Abandoned } from '../../replication/slot.ts'

/** Records in one read. With the halt note and the anchor, this is the number of keys that etcd reads at once. */
const BATCH = 30
/** How long reads may lag behind before a write finds the end of the log, and the pause between them (ms). */
const LAG_MS = 200
const LAG_PAUSE_MS = 20
/** The least time between two such writes (ms), because they stay in the log, and any client can cause them. */
const END_WRITE_MS = 10_000

/** Records between two checkpoints: at the end of the log, and while a long log is read for the first time. */
const CHECKPOINT_RECORDS = { atEnd: 120, onTheWay: 3_000 }

const NOT_FIRST = 'it is a further store of a cluster, which belongs in the option stores'

/** While a backup is restored, a text with this beginning takes the place of the first record. */
export const RESTORING = 'restoring'

export interface ClusterLogOptions extends Omit<LogAccess, 'keys' | 'position'> {
  /** A clock for durations (ms). */
  now(): number
  readonly cluster: string
  readonly node: string
  readonly writer: bigint
  /** If not empty, a store with another id is not changed. */
  readonly storeId?: string | undefined
  /** For tools, which also work on a halted store. */
  readonly ignoresHalt?: boolean
  /** For tools, which check every record and change no store by reading it. */
  readonly ignoresCheckpoint?: boolean
  /** Receives the protocol that the cluster uses. */
  readonly protocol?: Protocol
  /**
   * Called whenever records were read, whatever the reason for the reading and even if it fails later. Must not throw.
   */
  changed?(): void
}

export class ClusterLog {
  readonly state = new ClusterState()
  /** The store says that another copy of its data is in use. */
  hasMoved = false
  /** No gateway has sent this node a request over a link yet. */
  isUnused = true
  /** A reading has ended. Until then, the state may be that of long ago. */
  wasRead = false
  /** How long the last reading took (ms). */
  readMs = 0
  readonly #options: ClusterLogOptions & LogAccess
  readonly #keys: Keys
  readonly #protocol: Protocol
  #index = 0
  /** The newest record that was read. */
  #anchor: Anchor | undefined
  #record: Buffer = Buffer.alloc(0)
  /** The index of the last checkpoint that this process has read or written. */
  #checkpointAt = 0
  #clusterId = ''
  #fullId = ''
  #probes = 0
  /**
   * A search for gaps has found none. Later readings look only for a gap in their own batch, which costs no extra call.
   */
  #hasSearched = false
  #endWrittenAt = Number.NEGATIVE_INFINITY
  readonly #readings = new SharedRuns(() => this.#timedRead())
  readonly #proofs = new SharedRuns(() => this.#proveEnd())
  #readingSince = 0

  constructor(options: ClusterLogOptions) {
    this.#keys = new Keys(options.cluster, 'meta')
    this.#options = { ...options, keys: this.#keys }
    this.#protocol = options.protocol ?? new Protocol()
  }

  /** Index of the newest record that was read. */
  get version(): number {
    return this.#index
  }

  /** Distinguishes this cluster from a new one on a store that was emptied; empty before the first record is read. */
  get clusterId(): string {
    return this.#clusterId
  }

  /** The same id in the form that operators see. */
  get storeId(): string {
    return storeIdOf(this.#clusterId)
  }

  /** The option storeId names the generation too. */
  get isPinned(): boolean {
    return generationOf(this.#options.storeId ?? '') > 0
  }

  /** The store id with the generation. */
  get fullId(): string {
    return this.#fullId
  }

  /**
   * Reads every record that was written before this call, unless reads are stale. The current reading may have missed
   * some of them, so another one follows it.
   */
  readOn(): Promise<void> {
    return this.#readings.run()
  }

  #timedRead(): Promise<void> {
    this.#readingSince = this.#options.now()
    return this.#read().finally(() => {
      this.readMs = this.#options.now() - this.#readingSince
      this.wasRead = true
    })
  }

  /** How long the current reading has waited for an answer (ms). */
  get silence(): number {
    return this.#readings.isRunning ? this.#options.now() - this.#readingSince : 0
  }

  async #read(): Promise<void> {
    const options = this.#options
    for (let more = true; more;) {
      const first = this.#index + 1
      const anchor = this.#anchor
      const names = Array.from({ length: BATCH }, (_, i) => this.#keys.entry(first + i))
      const values = await retry(options, () =>
        options.lane.getMany([...names, this.#keys.halt, anchor?.key ?? this.#keys.storeId])
      )
      const last = values.pop()
      const note = values.pop()
      // A further store has no cluster log either, and must not be mistaken for an empty first store.
      if (!anchor && last && !values[0] && String(last) !== FIRST_STORE)
        throw new SeataError('SEATA_STORE_REFUSED', ['in the option kv', NOT_FIRST])
      if (anchor && !isExpected(anchor, last)) {
        options.journal?.doubt()
        if (lossProofOf(options) !== 'read') return this.#obey(note)
        await explainMissing(options, anchor)
        continue
      }
      const end = values.indexOf(null)
      this.#takeAll(first, (end < 0 ? values : values.slice(0, end)) as Buffer[])
      more = end < 0
      if (!more) this.#obey(note)
      if (!more && (!this.#hasSearched || values.slice(end).some(Boolean))) await this.#refuseGap()
      if (options.ignoresCheckpoint) continue
      if (more && first === 1) await this.#skipToCheckpoint()
      const isDue = this.#index - this.#checkpointAt >= CHECKPOINT_RECORDS[more ? 'onTheWay' : 'atEnd']
      if (isDue && reportsIn(note, this.#keys).length === 0 && this.#isWanted) await this.#saveCheckpoint()
    }
  }

  async #refuseGap(): Promise<void> {
    const end = this.#index
    const gap = await proveGap(this.#options, end, await keysBeyond(this.#options, end))
    this.#hasSearched = !gap
    if (gap) throw gap
  }

  /**
   * Throws if this log is empty although a fragment has one. A new cluster could get another layout, and would not find
   * all transactions and locks.
   */
  async refuseOldLogs(): Promise<void> {
    if (this.#index > 0) return
    const fragment = new Keys(this.#options.cluster, 0)
    const witness = await this.#findKey(fragment, firstKeysOf(fragment))
    // Another process may just have founded the cluster.
    const first = this.#keys.entry(1)
    if (witness && !(await this.#findKey(this.#keys, [first]))) throw missingRecord(first, witness)
  }

  /**
   * The first of a log's keys that exists now. A stale read could show a used store as empty, or a key that is lost.
   */
  async #findKey(keys: Keys, names: readonly string[]): Promise<string | undefined> {
    const { node, writer } = this.#options
    const probe = { key: keys.probe(node), bytes: Buffer.from(`${writer}:${++this.#probes}`) }
    const values = await readCurrent(this.#options, names, probe)
    return names.find((_, i) => values[i])
  }

  async #skipToCheckpoint(): Promise<void> {
    const read = (key: string) => retry(this.#options, () => this.#options.lane.get(key))
    const saved = await read(this.#keys.checkpoint(CHECKPOINT_FORMAT))
    const checkpoint = saved && decodeCheckpoint(saved)
    if (!checkpoint || this.#protocol.refusal(checkpoint.state.protocol) !== null) return
    const { index, digest } = checkpoint
    const key = this.#keys.entry(index)
    const bytes = await read(key)
    if (!bytes || digestOf(bytes) !== digest || index <= this.#index) return
    loadCheckpoint(this.state, checkpoint)
    this.#advance(decodeRecord(bytes, index, key), bytes)
    this.#checkpointAt = index
    this.#options.changed?.()
  }

  async #saveCheckpoint(): Promise<void> {
    const index = (this.#checkpointAt = this.#index)
    const bytes = encodeCheckpoint({ index, digest: digestOf(this.#record), state: this.state })
    // If this fails, the next process that starts tries again.
    await this.#options.lane.set(this.#keys.checkpoint(CHECKPOINT_FORMAT), bytes).catch(() => {})
  }

  /**
   * Obeys a halt note. A process that can report a loss stays up to do so, and keeps its etcd running. Any other
   * process fails to start.
   */
  #obey(note: Buffer | null | undefined): void {
    const { node, onLoss, ignoresHalt } = this.#options
    const report = !ignoresHalt && bindingReport(reportsIn(note, this.#keys), this.fullId, node)
    if (!report) return
    if (!onLoss) throw new SeataError(codeOf(report), [report.evidence])
    this.hasMoved = report.kind === 'moved'
    onLoss(new Halted(report))
  }

  /** Like `readOn`, but it also proves on a store with stale reads that no record is missing. */
  readToEnd(): Promise<void> {
    return this.#options.storage.profile.linearizableReads ? this.readOn() : this.#proofs.run()
  }

  async #proveEnd(): Promise<void> {
    await this.readOn()
    const { lane, node, writer, now, sleep, abandoned } = this.#options
    // A read that shows a value written just now also shows everything that was written before.
    const key = this.#keys.probe(node)
    const probe = ++this.#probes
    await retry(this.#options, () => lane.set(key, Buffer.from(`${writer}:${probe}`)))
    for (const since = now(); !abandoned();) {
      const index = this.#index + 1
      const anchor = this.#anchor
      const names = [key, this.#keys.entry(index), anchor?.key ?? key]
      const [seen, next, last] = await retry(this.#options, () => lane.getMany(names))
      const [seenWriter, seenProbe] = String(seen).split(':')
      const isCurrent = seenWriter === String(writer) && Number(seenProbe) >= probe
      // If the store has gone back in time, report the loss. To peers that start on it, it would only look like a copy
      // of itself.
      if (isCurrent && anchor && !isExpected(anchor, last)) await explainMissing(this.#options, anchor)
      else if (next) this.#takeAll(index, [next])
      else if (isCurrent) return
      else if (now() - since < LAG_MS || now() - this.#endWrittenAt < END_WRITE_MS) await sleep(LAG_PAUSE_MS)
      else if (await this.#append([])) {
        this.#endWrittenAt = now()
        return
      }
    }
    throw new Abandoned()
  }

  /** Applies the records from index `first` on, and skips those that were applied meanwhile. */
  #takeAll(first: number, records: readonly Buffer[]): void {
    const before = this.#index
    invariant(first <= before + 1, 'the records of the cluster log are applied without gaps', first)
    try {
      for (const bytes of records.slice(before + 1 - first)) this.#take(bytes)
    } finally {
      if (this.#index > before) this.#options.changed?.()
    }
  }

  #take(bytes: Buffer): void {
    const index = this.#index + 1
    if (index === 1 && bytes.toString('latin1').startsWith(RESTORING)) throw new SeataError('SEATA_RESTORE_UNFINISHED')
    const record = decodeRecord(bytes, index, this.#keys.entry(index))
    // All or nothing: a record with an effect that this version does not know is read again and again.
    const effects: ClusterEffect[] = []
    readClusterEffects(record.payload, (effect) => {
      const refusal = effect.type === ProtocolConfirmed.code ? this.#protocol.refusal(effect.protocol) : null
      if (refusal !== null) throw new UnsupportedProtocol(refusal)
      effects.push(effect)
    })
    for (const effect of effects) this.state.apply(effect)
    this.#advance(record, bytes)
  }

  /** The state is now that after this record. */
  #advance(record: Header, bytes: Buffer): void {
    const { index } = record
    invariant(index > this.#index, 'the state of the cluster never goes back', index)
    this.#record = bytes
    this.#options.journal?.keep('record', this.#keys, index, lastingCopy(bytes))
    this.#protocol.inUse = this.state.protocol
    if (index === 1) this.#clusterId = record.writer.toString(16)
    this.#fullId = withGeneration(this.storeId, this.state.stores.generation)
    this.#anchor = recordAnchor(this.#keys, record)
    this.#index = index
  }

  /**
   * Writes the effects that `decide` returns for the newest state. Writes nothing if there are none.
   * @param expired the change must not be written any more: rejects with Abandoned, and it is unknown whether an
   * earlier attempt has written it
   */
  async change(decide: (state: ClusterState) => readonly ClusterEffect[], expired = () => false): Promise<void> {
    for (;;) {
      await this.readOn()
      if (expired()) throw new Abandoned()
      this.#checkStoreId()
      const effects = withStores(this.state, decide(this.state))
      if (effects.length === 0 || (await this.#append(effects, expired))) return
    }
  }

  get #isWanted(): boolean {
    const { storeId } = this.#options
    return !storeId || isWanted(this.fullId, storeId)
  }

  #checkStoreId(): void {
    if (this.#isWanted) return
    const found = this.storeId === '' ? 'it is empty' : `it has the id ${this.fullId}`
    throw new SeataError('SEATA_STORE_WRONG', [this.#options.storeId, this.#options.cluster, found])
  }

  /** Writes the next record. False: another node was faster. */
  async #append(effects: readonly ClusterEffect[], expired = () => false): Promise<boolean> {
    const options = { ...this.#options, abandoned: () => expired() || this.#options.abandoned() }
    const w = new Writer(256)
    writeClusterEffects(w, effects)
    const { writer, node } = options
    const index = this.#index + 1
    const bytes = encodeRecord({ kind: RecordKind.Data, index, term: 0, writer, node, payload: w.written })
    const anchor = this.#anchor
    // A record without effects skips these checks: it is written because reads lag behind, so it cannot wait for reads.
    if (effects.length > 0) await Promise.all([this.#refuseGap(), confirmRecords(options, index - 1)])
    if (expired()) throw new Abandoned()
    const outcome = await writeAnchored(options, this.#keys.entry(index), bytes, anchor)
    if (outcome.kind !== 'gone') this.#takeAll(index, [outcome.kind === 'written' ? bytes : outcome.bytes])
    return outcome.kind === 'written'
  }
}
