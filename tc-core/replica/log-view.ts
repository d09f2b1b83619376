// A view of a fragment's log: the state that its records produce, the position, and the last leader. Once a view has ended, operations that were
// started with it (a read, a claim, a snapshot) can no longer change the fragment.

import type { Clock } from '../base/runtime.ts'
import { Backlog } from '../core/backlog.ts'
import { readEffects } from '../core/effects.ts'
import { Restoration } from '../core/snapshot.ts'
import { State } from '../core/state.ts'
import type { FragmentHistory } from '../history/fragment-history.ts'
import {
  copyPosition,
  type LogContext,
  type Position,
  type SnapshotLoader,
  startPosition
} from '../replication/context.ts'
import { Keys } from '../replication/keys.ts'
import { type Record, RecordKind } from '../replication/record.ts'
import { Abandoned } from '../replication/slot.ts'
import type { StorageError } from '../storage/port.ts'
import { memory } from '../telemetry/memory.ts'
import { IdlePacker } from './idle-packer.ts'
import { Replay } from './replay.ts'
import type { ReplicaOptions } from './replica-options.ts'

const NO_LEAD = { node: '', index: 0, writer: 0n }
const NO_EFFECTS = Buffer.alloc(0)

export class LogView {
  readonly log: LogContext
  readonly position: Position
  state: State
  /** The newest lead record that was read; empty when there was none, or a snapshot covers it. */
  lastLead: Pick<Record, 'node' | 'index' | 'writer'> = NO_LEAD
  /** Reports progress when reading the log takes long. */
  readonly replay: Replay
  readonly packer: IdlePacker
  readonly #clock: Clock
  readonly #history: FragmentHistory | null
  /** Wakes the operations that are sleeping when the view ends. */
  readonly #asleep = new Set<() => void>()
  #over = false
  /** Index of the record that is being applied. */
  #applying = 0

  /**
   * @param onTrouble receives every error of the store, and `null` when it works again
   * @param history learns which transactions end
   * @param previous a view with a complete state to continue from; otherwise the log is read from its beginning
   */
  constructor(
    options: ReplicaOptions,
    onTrouble: (error: StorageError | null) => void,
    history: FragmentHistory | null,
    previous?: LogView
  ) {
    const { cluster, fragment, node, writer, window, inflight, storage, clock, settings, without } = options
    this.#clock = clock
    this.#history = history
    this.position = previous ? copyPosition(previous.position) : startPosition()
    this.state = this.#watched(previous?.state ?? new State(fragment, settings.limits))
    if (previous) this.lastLead = previous.lastLead
    this.replay = new Replay(fragment, clock, options.logger)
    this.packer = new IdlePacker(clock)
    if (!previous) memory.countPacked(this.state)
    this.log = {
      lane: storage.lane(String(fragment)),
      keys: new Keys(cluster, fragment),
      ...{ node, writer, window, inflight, without, position: this.position },
      sleep: (ms) => this.#sleep(ms),
      progress: (part, done, of) => this.replay.report(this.log, part, done, of),
      // An operation of an ended view may fail last: nothing would ever report that this error is over.
      onTrouble: (error) => {
        if (!this.#over) onTrouble(error)
      },
      abandoned: () => this.#over,
      confirmed: (bytes) => options.confirmed?.(bytes),
      machine: {
        apply: (record) => this.#apply(record),
        applyAll: (records) => this.#applyAll(records),
        load: () => this.#load(this.#watched(new State(fragment, settings.limits)))
      }
    }
  }

  #watched(state: State): State {
    const history = this.#history
    if (!history) return state
    state.onEnded = (session, status) => history.ended(session, status, this.#applying)
    state.wantsEnded = (beginTime, status) => history.wants(beginTime, status)
    return state
  }

  get over(): boolean {
    return this.#over
  }

  end(): void {
    this.#over = true
    for (const wake of [...this.#asleep]) wake()
  }

  #sleep(ms: number): Promise<void> {
    if (this.#over) return Promise.resolve()
    return new Promise((resolve) => {
      const wake = () => {
        cancel()
        this.#asleep.delete(wake)
        resolve()
      }
      const cancel = this.#clock.timer(ms, wake)
      this.#asleep.add(wake)
    })
  }

  #check(): void {
    if (this.#over) throw new Abandoned()
  }

  /** Drops the previous state first: there may not be enough memory for both. */
  #load(state: State): SnapshotLoader {
    const restoration = new Restoration(state)
    this.state = state
    memory.countPacked(state)
    this.lastLead = NO_LEAD
    return {
      take: (chunk) => {
        this.#check()
        restoration.take(chunk)
      },
      end: () => {
        this.#check()
        restoration.end()
      }
    }
  }

  #apply(record: Record): void {
    this.#check()
    this.#applying = record.index
    if (record.kind === RecordKind.Lead) this.#led(record)
    else readEffects(record.payload, (effect) => this.state.apply(effect))
    this.packer.turn(this.state)
  }

  #applyAll(records: readonly Record[]): void {
    this.#check()
    const backlog = new Backlog(records.map(({ kind, payload }) => (kind === RecordKind.Lead ? NO_EFFECTS : payload)))
    for (const [i, record] of records.entries()) {
      this.#applying = record.index
      if (record.kind === RecordKind.Lead) this.#led(record)
      else backlog.apply(i, this.state)
      this.packer.turn(this.state)
    }
  }

  #led(record: Record): void {
    this.state.led()
    this.lastLead = record
  }
}
