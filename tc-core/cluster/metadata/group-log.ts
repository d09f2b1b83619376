// The durable record of which upstream each transaction group belongs to: a log whose every record has the whole state.
// It has no leader: a change is decided on the newest record and written only if the next index is free.
import { changed, type GroupAnswer, type GroupChange, type GroupState, NO_MOVES } from '../../link/group-state.ts'
import { type Anchor, confirmAnchor, recordAnchor, writeAnchored } from '../../replication/anchor.ts'
import type { LogAccess } from '../../replication/context.ts'
import { Keys } from '../../replication/keys.ts'
import { findLast, findLastAcrossGaps } from '../../replication/last-key.ts'
import { confirmRecords } from '../../replication/late-writes.ts'
import { decodeRecord, encodeRecord, type Record, RecordKind } from '../../replication/record.ts'
import { Abandoned, retry } from '../../replication/slot.ts'

export interface GroupLogOptions extends Omit<LogAccess, 'keys' | 'position'> {
  readonly cluster: string
  readonly node: string
  readonly writer: bigint
}

export class GroupLog {
  readonly #options: GroupLogOptions
  readonly #keys: Keys
  #index = 0
  #anchor: Anchor | undefined
  #state = NO_MOVES
  #hasRead = false

  constructor(options: GroupLogOptions) {
    this.#options = options
    this.#keys = new Keys(options.cluster, 'groups')
  }

  async #read(options: LogAccess, isThorough: boolean): Promise<void> {
    const entry = (n: number) => this.#keys.entry(n)
    const anchor = this.#anchor
    // Each record has the whole state, so a gap does no harm unless it is mistaken for the end.
    const last = await (isThorough ? findLastAcrossGaps : findLast)(options, entry, this.#index)
    // The store may have lost the known state, and another node may have continued an older copy of the log.
    await retry(options, () => confirmAnchor(options, anchor))
    // Another call may have read further in the meantime.
    if (!last || last.n <= this.#index) return
    this.#take(decodeRecord(last.bytes, last.n, entry(last.n)))
  }

  #take(record: Record): void {
    this.#options.journal?.keep('record', this.#keys, record.index, encodeRecord(record))
    this.#state = JSON.parse(record.payload.toString()) as GroupState
    this.#index = record.index
    this.#anchor = recordAnchor(this.#keys, record)
  }

  /**
   * Resolves when the change is durable, or is refused. A written record is the newest one, because it lies behind the
   * last.
   * @param expired true once the caller no longer waits. This then rejects with Abandoned, and it is unknown whether
   * the change was written
   */
  async change(change: GroupChange, expired: () => boolean): Promise<GroupAnswer> {
    const { writer, node } = this.#options
    const options = { ...this.#options, keys: this.#keys, abandoned: () => expired() || this.#options.abandoned() }
    for (let isThorough = !this.#hasRead; ;) {
      await this.#read(options, isThorough)
      this.#hasRead = true
      const next = changed(this.#state, change)
      if (typeof next === 'string') return { refused: next }
      if (next === this.#state) return { state: next }
      if (!isThorough) {
        isThorough = true
        continue
      }
      const index = this.#index + 1
      const payload = Buffer.from(JSON.stringify(next))
      const record = { kind: RecordKind.Data, index, term: 0, writer, node, payload }
      const anchor = this.#anchor
      await confirmRecords(options, index - 1)
      if (expired()) throw new Abandoned()
      const outcome = await writeAnchored(options, this.#keys.entry(index), encodeRecord(record), anchor)
      if (outcome.kind !== 'written') continue
      if (this.#index < index) this.#take(record)
      return { state: next }
    }
  }
}
