// A leader's snapshots: decides when one is due, writes it while the fragment keeps working, and deletes what it replaces.

import type { Logger } from '../base/logger.ts'
import type { Clock } from '../base/runtime.ts'
import { Snapshot } from '../core/snapshot.ts'
import type { State } from '../core/state.ts'
import type { Recorder } from '../history/recorder.ts'
import { findLeads, type SnapshotSource, saveSnapshot, trim } from '../replication/barrier.ts'
import { searchLeftovers } from '../replication/chunk-sweep.ts'
import type { LogContext } from '../replication/context.ts'
import { Abandoned } from '../replication/slot.ts'
import { SLICE_BYTES, SnapshotPace } from './snapshot-pace.ts'

export interface SnapshotPolicy {
  /** A snapshot is due after this many records, bytes of effects, or ms, whichever comes first. */
  readonly records: number
  readonly bytes: number
  readonly ms: number
}

/** How long a new leader waits before it cleans up after its predecessor (ms): waiting clients come first. */
const TIDY_MS = 2_000

export interface SnapshotterOptions {
  readonly log: LogContext
  readonly clock: Clock
  readonly logger: Logger
  readonly policy: SnapshotPolicy
  readonly recorder?: Pick<Recorder, 'saved'> | undefined
  onFailure(error: unknown): void
}

export class Snapshotter {
  readonly #options: SnapshotterOptions
  readonly #pace: SnapshotPace
  #busy = false
  #tidied = false
  /** When the last snapshot was taken, or this node became the leader (ms). */
  #at: number

  constructor(options: SnapshotterOptions) {
    this.#options = options
    this.#pace = new SnapshotPace(options.clock, options.log.sleep)
    this.#at = options.clock.steady()
  }

  get isDue(): boolean {
    const { clock, policy } = this.#options
    return !this.#busy && (this.#growth >= 1 || clock.steady() - this.#at >= policy.ms)
  }

  /** The log since the last barrier, as a share of the length at which a snapshot is due. */
  get #growth(): number {
    const { policy, log } = this.#options
    const { records, bytes } = log.position
    return Math.max(records / policy.records, bytes / policy.bytes)
  }

  /** To be called when the state is exactly that after record `index`. */
  async take(state: State, index: number, confirmed: Promise<void>): Promise<void> {
    const { log, clock, logger, recorder, onFailure } = this.#options
    this.#busy = true
    this.#at = clock.steady()
    // Keep the current term: a transfer record may raise it before the snapshot is saved.
    const { term } = log.position
    let snapshot: Snapshot | null = null
    try {
      snapshot = new Snapshot(state)
      await confirmed
      // Whoever starts from the snapshot does not see what ended before it.
      if (recorder && !(await recorder.saved(index)) && log.abandoned()) return
      if (!(await saveSnapshot(log, index, term, this.#sliced(snapshot)))) return
      await this.#trim()
      logger.info({ fragment: state.fragment, index }, 'snapshot saved, log trimmed')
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
   */
  #sliced(snapshot: Snapshot): SnapshotSource {
    const { log } = this.#options
    const next = async () => {
      for (let isComplete = false; !isComplete; ) {
        await this.#pace.turn(this.#growth)
        if (log.abandoned()) throw new Abandoned()
        isComplete = snapshot.prepare(SLICE_BYTES, this.#growth)
      }
      return snapshot.next()
    }
    return { next }
  }

  /** Finishes a trim that an earlier process did not complete, and looks for chunks that earlier versions left behind. */
  async tidy(stopped: () => boolean): Promise<void> {
    const { log, onFailure } = this.#options
    try {
      await log.sleep(TIDY_MS)
      if (stopped()) return
      if (!this.#busy && !this.#tidied) await this.#trimAlone()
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
    const { log } = this.#options
    if (!this.#tidied) await findLeads(log)
    this.#tidied = true
    await trim(log)
  }
}
