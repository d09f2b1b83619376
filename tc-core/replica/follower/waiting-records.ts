// Records that a replica has accepted and not applied yet. A follower lets them wait for a second: most transactions
// have ended by then, and cost it almost nothing (core/snapshot/backlog.ts). They are applied one by one as they become
// due, so the leaders of the same process see no long pause.
import type { Clock } from '../../base/runtime.ts'
import { Backlog, type Scanned } from '../../core/snapshot/backlog.ts'
import type { State } from '../../core/state/state.ts'
import { type Record, RecordKind } from '../../replication/record.ts'

export const DELAY_MS = 1_000
/**
 * If more than this waits (bytes), the oldest records are applied earlier. A follower that takes the lead applies the
 * rest in a few ms.
 */
export const MAX_WAITING_BYTES = 512 * 1024
/** Memory that a waiting record takes besides its effects. */
const RECORD_BYTES = 512
const NO_EFFECTS = Buffer.alloc(0)

export type Lead = Pick<Record, 'node' | 'index' | 'writer'>

/**
 * What is kept of a record besides its effects. It is small, because it may live long enough for the garbage collector
 * to copy it.
 */
export interface Heading {
  readonly index: number
  /** Null unless it is a lead record. */
  readonly lead: Lead | null
}

interface Waiting extends Heading {
  readonly effects: Scanned
  /** When it was accepted (ms, steady clock). */
  readonly since: number
}

/** Receives a record, the time for which it has waited (ms), and a function that applies its effects. */
export type Apply = (record: Heading, waited: number, effects: (state: State) => void) => void

export class WaitingRecords {
  readonly #clock: Pick<Clock, 'steady'>
  readonly #apply: Apply
  readonly #backlog = new Backlog()
  readonly #list: Waiting[] = []
  #bytes = 0

  constructor(clock: Pick<Clock, 'steady'>, apply: Apply) {
    this.#clock = clock
    this.#apply = apply
  }

  /** When the oldest record is due (ms, steady clock); Infinity if none waits. */
  get dueAt(): number {
    return (this.#list[0]?.since ?? Number.POSITIVE_INFINITY) + DELAY_MS
  }

  /** Throws on an unknown effect. */
  add({ kind, index, node, writer, payload }: Record): void {
    const lead = kind === RecordKind.Lead ? { node, index, writer } : null
    const effects = this.#backlog.scan(lead ? NO_EFFECTS : payload)
    this.#list.push({ index, lead, effects, since: this.#clock.steady() })
    this.#bytes += effects.bytes.length + RECORD_BYTES
  }

  applyDue(): void {
    while (this.#bytes > MAX_WAITING_BYTES || this.dueAt <= this.#clock.steady()) this.#applyOldest()
  }

  /** Afterwards the state is that of the log. */
  applyAll(): void {
    while (this.#list.length > 0) this.#applyOldest()
  }

  #applyOldest(): void {
    const record = this.#list.shift()!
    const { effects, since } = record
    this.#bytes -= effects.bytes.length + RECORD_BYTES
    this.#apply(record, this.#clock.steady() - since, (state) => this.#backlog.apply(effects, state))
  }
}
