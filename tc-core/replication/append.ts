// A leader's appends. Each record goes through these steps:
// 1. It gets the next index, and is written with set-if-absent, anchored in its predecessor (anchor.ts).
// 2. If one of its predecessors was retried, the store is checked for a loss that a late copy hides (late-writes.ts).
// 3. Once all earlier records are confirmed, the position moves to it, followers get it, and `append` resolves.
//
//   the write finds                       what happens
//   a free index                          the record is written
//   an error or a timeout                 the same bytes are written again, until the outcome is known
//   the same bytes                        an earlier attempt has arrived, so the record counts as written
//   other bytes, or a later snapshot      another node leads: this append and all later ones reject with Abandoned
//   no anchor, and no snapshot for it     the store is behind or has lost data: nothing is confirmed meanwhile
//
// Abandoned does not mean that a record is absent from the log. Its outcome is unknown.
//
// At most `window` appends may be unconfirmed, because the next leader seals no further (claim.ts). A node keeps one
// append in flight. Tests also use two, which the window allows.

import { invariant } from '../base/invariant.ts'
import { anchorOf, recordAnchor, writeAnchored } from './anchor.ts'
import type { LogContext } from './context.ts'
import { advance } from './follow.ts'
import { assumedRetried, confirmChunks, confirmTail } from './late-writes.ts'
import { mayGoBack } from './loss-proof.ts'
import { encodeRecord, type Header, type RecordKind } from './record.ts'
import { keeps } from './rules.ts'
import { Abandoned, type SlotOutcome } from './slot.ts'

export class Appender {
  readonly #log: LogContext
  readonly #onDeposed: () => void
  readonly #term: number
  #next: number
  #last: Promise<void> = Promise.resolve()
  /** The newest record that was sent, while it is not confirmed. */
  #sent: Header | null = null
  /** How many of the last confirmed records were retried, so that a late copy may still arrive: see late-writes.ts. */
  #retried: number
  #deposed = false
  /** The number of appends that are not confirmed yet. */
  inflight = 0
  /** The number of appends that were ever begun. */
  appends = 0

  /** @param onDeposed called once, when another writer's record is found at one of our indexes */
  constructor(log: LogContext, onDeposed: () => void) {
    this.#log = log
    this.#onDeposed = onDeposed
    this.#retried = mayGoBack(log) ? assumedRetried(log) : 0
    this.#term = log.position.term
    this.#next = log.position.index + 1
  }

  get full(): boolean {
    return this.inflight >= this.#log.inflight
  }

  /** The index of the next append. */
  get next(): number {
    return this.#next
  }

  /**
   * Appends effects. Resolves when this record and every earlier one is in the log; rejects with Abandoned when this
   * leader was deposed.
   */
  append(kind: typeof RecordKind.Data | typeof RecordKind.Barrier, payload: Buffer): Promise<void> {
    const log = this.#log
    const index = this.#next++
    const term = log.position.term
    invariant(this.inflight < log.window, 'appends in flight fit into the window that the next leader seals', index)
    invariant(term === this.#term || !keeps(log, 'last-word'), 'a leader appends only in its own term', index)
    this.inflight++
    this.appends++
    const record = { kind, index, term, writer: log.writer, node: log.node, payload }
    const bytes = encodeRecord(record)
    const before = this.#last
    const anchor =
      this.#sent && keeps(log, 'anchored')
        ? { ...recordAnchor(log.keys, this.#sent), confirmed: before }
        : anchorOf(log)
    this.#sent = record
    const followsRetriedManifest = log.position.hasRetriedManifest
    log.position.hasRetriedManifest = false
    const written = this.#write(writeAnchored(log, log.keys.entry(index), bytes, anchor))
    written.catch(() => {})
    const confirmed = before
      .then(() => written)
      .then(async ({ wasRetried }) => {
        // These checks come after the write and its predecessor, because the store may lose its data until then.
        if (this.#retried > 0) await confirmTail(log, this.#retried)
        if (followsRetriedManifest) await confirmChunks(log)
        this.#retried = wasRetried ? this.#retried + 1 : 0
        invariant(index === log.position.index + 1, 'records are confirmed in order, without gaps', index)
        // Count down in order: an append that was confirmed before its predecessor still counts as in flight. So no
        // index is further ahead of the first open one than the window, and a new leader need not seal more than that.
        this.inflight--
        if (this.#sent === record) this.#sent = null
        advance(log.position, record)
        log.confirmed?.(bytes)
      })
    confirmed.catch(() => {})
    this.#last = confirmed
    return keeps(log, 'ack-in-order') ? confirmed : written.then(() => {})
  }

  async #write(writing: Promise<SlotOutcome>): Promise<{ readonly wasRetried: boolean }> {
    const outcome = await writing
    if (outcome.kind === 'written' && !this.#deposed) return outcome
    if (!keeps(this.#log, 'same-bytes') && !this.#deposed) return { wasRetried: false }
    if (!this.#deposed) {
      this.#deposed = true
      this.#onDeposed()
    }
    throw new Abandoned()
  }
}
