// A leader's snapshots: decides when one is due, writes it while the fragment keeps working, and deletes what it replaces.

import { CHUNK_BYTES } from '../../base/limits.ts'
import type { Logger } from '../../base/logger.ts'
import type { Clock } from '../../base/runtime.ts'
import { Delta, NewBase } from '../../core/snapshot/reuse.ts'
import { Snapshot } from '../../core/snapshot/snapshot.ts'
import type { State } from '../../core/state/state.ts'
import type { Recorder } from '../../history/recorder.ts'
import { BATCH_DELAY_MS, DELTA_PROTOCOL, type Protocol, recordDelay } from '../../link/protocol.ts'
import { findLeads, type SnapshotSource, saveSnapshot, trim } from '../../replication/barrier.ts'
import { searchLeftovers } from '../../replication/chunk-sweep.ts'
import type { LogContext } from '../../replication/context.ts'
import { Abandoned } from '../../replication/slot.ts'
import type { SnapshotPolicy } from '../common/replica-options.ts'
import { SnapshotBase } from './snapshot-base.ts'
import { SLICE_BYTES, SnapshotPace } from './snapshot-pace.ts'
import { StoreShare } from './store-share.ts'

/** How long a new leader waits before it cleans up after its predecessor (ms): waiting clients come first. */
const TIDY_MS = 2_000
/** A delta is little work, so its slices follow each other more closely. */
const DELTA_HASTE = 8
/** Each change of leader adds records, and restarts the timer of snapshots. So one is due after so many changes. */
const MAX_TERMS = 20
/** The shares of the store's time for chunks and for deletions. Deletions must stay well ahead of the appends. */
const CHUNK_SHARE = 0.04
const TRIM_SHARE = 0.2
const POLL_MS = 5
/** What a record takes in a store beside its effects: its header, its key and the store's index. */
const RECORD_BYTES = 200
const MIN_ROOM_BYTES = 16 * 1024
const AMPLE_ROOM_BYTES = 16 * 1024 * 1024

export interface SnapshotterOptions {
  readonly log: LogContext
  readonly clock: Clock
  readonly logger: Logger
  readonly policy: SnapshotPolicy
  readonly protocol: Pick<Protocol, 'inUse'>
  readonly recorder?: Pick<Recorder, 'saved'> | undefined
  /** Has a record appended soon, an empty one if nothing else is. Returns its index. */
  requestRecord(): number
  onFailure(error: unknown): void
}

export class Snapshotter {
  readonly #options: SnapshotterOptions
  readonly #pace: SnapshotPace
  #busy = false
  #tidied = false
  /** When the last snapshot was taken, or this node became the leader (ms). */
  #at: number
  #base: SnapshotBase | null = null
  /** No snapshot is taken before this time (ms). */
  #notBefore = 0
  /** Of the last snapshot. To replace a log that is smaller gains no space. */
  #bytes = 0

  constructor(options: SnapshotterOptions) {
    this.#options = options
    this.#pace = new SnapshotPace(options.clock, options.log.sleep)
    this.#at = options.clock.steady()
  }

  get isDue(): boolean {
    const { clock, policy } = this.#options
    const now = clock.steady()
    return (
      !this.#busy && now >= this.#notBefore && (this.#growth >= 1 || now - this.#at >= policy.ms || this.#hasManyTerms)
    )
  }

  get #hasManyTerms(): boolean {
    const { terms, index, records } = this.#options.log.position
    return (terms.at(-MAX_TERMS)?.index ?? 0) > index - records
  }

  /** The log since the last barrier, as a share of the length at which a snapshot is due. */
  get #growth(): number {
    const { policy, log } = this.#options
    const { records, bytes } = log.position
    const room = Math.max(policy.room?.() ?? Number.POSITIVE_INFINITY, this.#bytes, MIN_ROOM_BYTES)
    return Math.max(records / policy.records, bytes / policy.bytes, (bytes + records * RECORD_BYTES) / room)
  }

  /**
   * Scales the pauses, which end halfway to the next snapshot. Pauses let the log grow. So there are none in a small
   * store, or in an embedded one, where clients wait while a restart reads the log.
   */
  readonly #slack = (): number => {
    const { log, clock, policy } = this.#options
    if (log.storage?.embedded !== false || (policy.room?.() ?? AMPLE_ROOM_BYTES) < AMPLE_ROOM_BYTES) return 0
    // The previous snapshot was interrupted, so the log is longer than its growth says.
    if ((log.position.barriers.at(-2) ?? 0) > log.position.snapshot) return 0
    return Math.max(0, 1 - 2 * Math.max(this.#growth, (clock.steady() - this.#at) / policy.ms))
  }

  /** To be called when the state is exactly that after record `index`. */
  async take(state: State, index: number, confirmed: Promise<void>): Promise<void> {
    const { log, clock, logger, recorder, policy, protocol, onFailure } = this.#options
    this.#busy = true
    this.#at = clock.steady()
    // Keep the current term: a transfer record may raise it before the snapshot is saved.
    const { term } = log.position
    let snapshot: Snapshot | null = null
    try {
      const base = protocol.inUse >= DELTA_PROTOCOL && this.#base?.takesDelta(state.records) ? this.#base : null
      this.#base = base
      const delta = base && new Delta()
      snapshot = new Snapshot(state, CHUNK_BYTES, delta ?? new NewBase(state.records))
      await confirmed
      // Whoever starts from the snapshot does not see what ended before it.
      if (recorder && !(await recorder.saved(index)) && log.abandoned()) return
      const source = {
        ...this.#sliced(snapshot, delta ? DELTA_HASTE : 1),
        ...(delta && { delta: { base: base.chunks, ranges: delta.ranges } })
      }
      const manifest = await saveSnapshot(log, index, term, source)
      if (!manifest) return
      const bytes = (this.#bytes = snapshot.size)
      this.#base ??= new SnapshotBase(manifest, bytes)
      const reused = state.records.reduce((sum, { inBase }) => sum + inBase, 0)
      this.#notBefore = clock.steady() + Math.floor(reused / (policy.readRate ?? Number.POSITIVE_INFINITY))
      await this.#trim()
      logger.info({ fragment: state.fragment, index, bytes, base: base?.chunks.index }, 'snapshot saved, log trimmed')
    } catch (error) {
      onFailure(error)
    } finally {
      snapshot?.stop()
      this.#busy = false
    }
  }

  /**
   * Requests get their turn between the slices of a chunk. The snapshot keeps pace with the log, so that it ends about when the next one is due: a
   * restart has to read all that was logged meanwhile.
   * @param haste how many times faster it is
   */
  #sliced(snapshot: Snapshot, haste: number): SnapshotSource {
    const { log, clock } = this.#options
    const share = new StoreShare(log, clock, CHUNK_SHARE, this.#slack)
    let chunk: Buffer | null = null
    const next = async () => {
      if (chunk?.length === CHUNK_BYTES) await share.pause()
      for (let isComplete = false; !isComplete; ) {
        await this.#pace.turn(this.#growth * haste)
        if (log.abandoned()) throw new Abandoned()
        isComplete = snapshot.prepare(SLICE_BYTES, this.#growth * haste)
      }
      share.callBegins()
      return (chunk = snapshot.next())
    }
    return { next }
  }

  /**
   * A deletion may arrive just after the store has lost the manifest, and leave a gap in the log. With a record between the two, that record is lost
   * as well, which every node notices. An embedded store loses nothing while this process runs.
   */
  async #waitForNextRecord(): Promise<void> {
    const { log, requestRecord } = this.#options
    if (log.storage?.embedded !== false) return
    for (const index = requestRecord(); log.position.index < index; await log.sleep(POLL_MS))
      if (log.abandoned()) throw new Abandoned()
    // Followers get records in batches, and only one that has this record can miss it.
    await log.sleep(recordDelay(log.storage) + BATCH_DELAY_MS)
  }

  /** Finishes a trim that an earlier process did not complete, and looks for chunks that earlier versions left behind. */
  async tidy(stopped: () => boolean): Promise<void> {
    const { log, onFailure } = this.#options
    try {
      await log.sleep(TIDY_MS)
      if (stopped()) return
      if (!this.#busy && !this.#tidied) await this.#trimAlone()
      // Without transactions, no record would begin the snapshot.
      if (this.#hasManyTerms && !stopped()) this.#options.requestRecord()
      await searchLeftovers(log)
    } catch (error) {
      onFailure(error)
    }
  }

  async #trimAlone(): Promise<void> {
    this.#busy = true
    try {
      await this.#trim()
    } finally {
      this.#busy = false
    }
  }

  /** The first time, also looks for what earlier leaders left behind. */
  async #trim(): Promise<void> {
    const { log, clock } = this.#options
    if (!this.#tidied) await findLeads(log)
    this.#tidied = true
    // A new leader waits too: the manifest of its predecessor may have arrived after the claim.
    if (log.position.trimmed < log.position.snapshot) await this.#waitForNextRecord()
    const share = new StoreShare(log, clock, TRIM_SHARE, this.#slack)
    await trim(log, () => share.pause())
  }
}
