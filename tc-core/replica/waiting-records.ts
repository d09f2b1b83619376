// Records that a replica has accepted and not applied yet. A follower lets them wait for a second: most transactions have ended by then, and cost it almost
// nothing (core/backlog.ts). They are applied one by one as they become due, so the leaders of the same process see no long pause.
import type { Clock } from '../base/runtime.ts'
import { Backlog, type Scanned } from '../core/backlog.ts'
import type { State } from '../core/state.ts'
import { type Record, RecordKind } from '../replication/record.ts'

export const DELAY_MS = 1_000
/** If more than this waits (bytes), the oldest records are applied earlier. A follower that takes the lead applies the rest in a few ms. */
export const MAX_WAITING_BYTES = 512 * 1024
/** Memory that a waiting record takes besides its effects. */
const RECORD_BYTES = 512
const NO_EFFECTS = Buffer.alloc(0)

interface Waiting {
  readonly record: Record
  readonly effects: Scanned
  /** When it was accepted (ms, steady clock). */
  readonly since: number
}

/** Is given a record, for how long it has waited (ms), and a function that applies its effects. */
export type Apply = (record: Record, waited: number, effects: (state: State) => void) => void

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
  add(record: Record): void {
    const effects = this.#backlog.scan(record.kind === RecordKind.Lead ? NO_EFFECTS : record.payload)
    this.#list.push({ record, effects, since: this.#clock.steady() })
    this.#bytes += record.payload.length + RECORD_BYTES
  }

  applyDue(): void {
    while (this.#bytes > MAX_WAITING_BYTES || this.dueAt <= this.#clock.steady()) this.#applyOldest()
  }

  /** Afterwards the state is that of the log. */
  applyAll(): void {
    while (this.#list.length > 0) this.#applyOldest()
  }

  #applyOldest(): void {
    const { record, effects, since } = this.#list.shift()!
    this.#bytes -= record.payload.length + RECORD_BYTES
    this.#apply(record, this.#clock.steady() - since, (state) => this.#backlog.apply(effects, state))
  }
}
