// A view of a fragment's log: the state that its records produce, the position, and the last leader. Once a view has
// ended, operations that were started with it (a read, a claim, a snapshot) can no longer change the fragment.

import { lastingCopy } from '../../base/lasting-copy.ts'
import type { Clock } from '../../base/runtime.ts'
import { Restoration } from '../../core/snapshot/restoration.ts'
import { State } from '../../core/state/state.ts'
import type { FragmentHistory } from '../../history/fragment-history.ts'
import {
  copyPosition,
  type LogContext,
  type Position,
  type SnapshotLoader,
  startPosition
} from '../../replication/context.ts'
import { passRecord } from '../../replication/follow.ts'
import { Keys } from '../../replication/keys.ts'
import { decodeRecord, indexOf, type Record, RecordKind } from '../../replication/record.ts'
import { Abandoned } from '../../replication/slot.ts'
import type { StorageError } from '../../storage/common/port.ts'
import { memory } from '../../telemetry/memory.ts'
import { Alarm } from '../common/alarm.ts'
import { IdlePacker } from '../common/idle-packer.ts'
import type { ReplicaOptions } from '../common/replica-options.ts'
import { Replay } from './replay.ts'
import { type Heading, type Lead, WaitingRecords } from './waiting-records.ts'

const NO_LEAD = { node: '', index: 0, writer: 0n }
/** When no more records arrive, the last ones are applied this much later than they are due (ms). */
const IDLE_MS = 100
/**
 * Chunks of a snapshot that are fetched in one read. With only one, loading would spend a third of its time waiting for
 * the store's thread.
 */
const EMBEDDED_READ_AHEAD = 4

export interface ViewEvents {
  /** Receives every error of the store, and `null` when it works again. */
  trouble(error: StorageError | null): void
  /** A record whose application was delayed could not be applied. */
  failed(error: unknown): void
}

export class LogView {
  readonly log: LogContext
  readonly position: Position
  /** On a follower, this state lacks the newest records: see {@link complete}. */
  state: State
  /** The newest lead record that was read; empty when there was none, or a snapshot covers it. */
  lastLead: Lead = NO_LEAD
  /** Reports progress when reading the log takes long. */
  readonly replay: Replay
  readonly #packer: IdlePacker
  readonly #account = memory.account()
  readonly #clock: Clock
  readonly #history: FragmentHistory | null
  /** Functions that wake the sleeping operations. They are called when the view ends. */
  readonly #asleep = new Set<() => void>()
  #over = false
  readonly #waiting: WaitingRecords
  readonly #alarm: Alarm
  /** Index of the record that is being applied, and for how long it has waited (ms). */
  #applying = 0
  #waited = 0

  /**
   * @param history learns which transactions end
   * @param previous a view with a complete state to continue from; otherwise the log is read from its beginning
   */
  constructor(options: ReplicaOptions, events: ViewEvents, history: FragmentHistory | null, previous?: LogView) {
    const { cluster, fragment, node, writer, window, inflight, storage, clock, settings, without } = options
    this.#clock = clock
    this.#history = history
    this.position = previous ? copyPosition(previous.position) : startPosition()
    this.state = this.#watched(previous?.state ?? new State(fragment, settings.limits))
    if (previous) this.lastLead = previous.lastLead
    this.replay = new Replay(fragment, clock, options.logger)
    this.#packer = new IdlePacker(clock, memory)
    this.#waiting = new WaitingRecords(clock, (record, waited, effects) => this.#apply(record, waited, effects))
    this.#alarm = new Alarm(clock, () => {
      try {
        this.#applyDue()
      } catch (error) {
        events.failed(error)
      }
    })
    if (previous) previous.#account.close()
    this.#account.update(this.state.footprint)
    this.log = {
      lane: storage.lane(String(fragment)),
      keys: new Keys(cluster, fragment),
      node,
      writer,
      window,
      inflight,
      without,
      position: this.position,
      storage,
      onLoss: options.onLoss,
      journal: storage.profile.embedded ? undefined : options.journal,
      readAhead: storage.profile.embedded ? EMBEDDED_READ_AHEAD : 1,
      sleep: (ms) => this.#sleep(ms),
      progress: (part, done, of) => this.replay.report(this.log, part, done, of),
      // Errors of an ended view are dropped, because nothing would ever report that they are over.
      onTrouble: (error) => {
        if (!this.#over) events.trouble(error)
      },
      abandoned: () => this.#over,
      confirmed: (bytes) => {
        this.log.journal?.keep('record', this.log.keys, indexOf(bytes), lastingCopy(bytes))
        options.confirmed?.(bytes)
      },
      machine: {
        apply: (record) => this.#applyAll([record]),
        applyAll: (records) => this.#applyAll(records),
        load: () => this.#load(this.#watched(new State(fragment, settings.limits)))
      }
    }
  }

  #watched(state: State): State {
    const history = this.#history
    if (!history) return state
    state.onEnded = (session, status) => history.ended(session, status, this.#applying, this.#waited)
    state.wantsEnded = (beginTime, status) => history.wants(beginTime, status, this.#waited, this.#applying)
    return state
  }

  get over(): boolean {
    return this.#over
  }

  end(): void {
    this.#over = true
    this.#alarm.stop()
    this.#account.close()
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
    this.complete()
    const restoration = new Restoration(state)
    this.state = state
    this.#account.update(state.footprint)
    this.lastLead = NO_LEAD
    return {
      take: (chunk) => {
        this.#check()
        restoration.take(chunk)
        this.#account.update(state.footprint)
      },
      end: () => {
        this.#check()
        restoration.end()
      }
    }
  }

  /**
   * Accepts the next record from the leader, and applies it a little later. Throws SEATA_RECORD_CORRUPT if it is not
   * the next one.
   * @param bytes are copied
   */
  receive(bytes: Buffer): void {
    const copy = lastingCopy(bytes)
    const record = decodeRecord(copy, this.position.index + 1, 'of a link')
    this.log.journal?.keep('record', this.log.keys, record.index, copy)
    if (!passRecord(this.log, record)) return
    // A lead record is applied at once, because elections depend on who leads.
    if (record.kind === RecordKind.Lead) return this.#applyAll([record])
    this.#waiting.add(record)
    this.#applyDue()
  }

  #applyDue(): void {
    this.#waiting.applyDue()
    // The alarm is only a fallback. While records keep arriving, each arrival applies the records that are due.
    this.#alarm.set(this.#waiting.dueAt + IDLE_MS)
  }

  /** The state, with every record up to the position. */
  complete(): State {
    if (!this.#over) this.#waiting.applyAll()
    return this.state
  }

  #applyAll(records: readonly Record[]): void {
    this.#check()
    for (const record of records) this.#waiting.add(record)
    this.#waiting.applyAll()
  }

  #apply({ index, lead }: Heading, waited: number, applyEffects: (state: State) => void): void {
    this.#applying = index
    this.#waited = waited
    if (lead) {
      this.state.led()
      this.lastLead = lead
    } else applyEffects(this.state)
    this.#waited = 0
    this.changedState()
  }

  /** Packs idle transactions and updates the memory account. Call this after each record or step, never during one. */
  changedState(): void {
    this.#packer.turn(this.state)
    this.#account.update(this.state.footprint)
  }
}
