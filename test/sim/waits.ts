// Judges how long registrations wait for rows. Only runs without faults say something about that.
import { RETRY_MIN_MS } from '../../tc-core/replication/slot.ts'
import { fragmentOf } from '../../tc-core/wire/xid.ts'
import { Breach } from '../tc-core/core/judge.ts'
import { LATE_MS } from './network.ts'

/** An answer that does not wait for a row arrives within this time (ms), also if one message is late. */
const PROMPT_MS = 60
/** A home of rows that has changed its leader is asked again after this time (ms): see core/locking/round.ts. */
const RETRY_MS = 100

interface Waiting {
  readonly xid: string
  readonly rows: readonly string[]
  readonly since: number
  readonly lateBefore: number
  readonly refusalsBefore: number
  transfers: number
}

export class Waits {
  /** The option `lockWait`; null: nothing is judged. */
  lockWait: number | null = null
  network: { readonly lateMs: number } = { lateMs: 0 }
  /** A leader pauses before it repeats a write whose predecessor is missing, and its answers wait for its log. */
  store: { readonly missingAnchors: number } = { missingAnchors: 0 }
  /** The clock of each fragment's leader is so far from the true time, and that of the furthest ahead so far (ms). */
  readonly #clocks = new Map<number, { readonly offset: number; readonly most: number }>()
  readonly #now: () => number
  /** Of the last transaction that got each row: when it did, and when its RM was told to roll back (ms). */
  readonly #holders = new Map<string, { readonly xid: string; readonly since: number; rollsBackAt?: number }>()
  readonly #waiting = new Set<Waiting>()

  constructor(now: () => number) {
    this.#now = now
  }

  /** A registration is sent. The returned function is to be called with its answer. */
  registers(xid: string, rows: readonly string[]): () => void {
    const before = { lateBefore: this.network.lateMs, refusalsBefore: this.store.missingAnchors }
    const waiting = { xid, rows, since: this.#now(), ...before, transfers: 0 }
    if (rows.length === 1) this.#waiting.add(waiting)
    return () => {
      this.#check(waiting)
      this.#waiting.delete(waiting)
    }
  }

  /** Leaders pass their lead on also in a run without faults. */
  transferred(): void {
    for (const waiting of this.#waiting) waiting.transfers++
  }

  /** A leader takes no requests while it reports that its store fails, so the present waits say nothing. */
  storeFailed(): void {
    this.#waiting.clear()
  }

  /** @param clock the time of the new leader (Unix ms) */
  leads(fragment: number, clock: number): void {
    const offset = clock - this.#now()
    this.#clocks.set(fragment, { offset, most: Math.max(offset, this.#clocks.get(fragment)?.most ?? offset) })
  }

  locked(xid: string, rows: readonly string[]): void {
    for (const row of rows) this.#holders.set(row, { xid, since: this.#now() })
  }

  rollsBack(xid: string): void {
    for (const holder of this.#holders.values()) if (holder.xid === xid) holder.rollsBackAt ??= this.#now()
  }

  /** The transaction does not hold up anybody any more. */
  freed(xid: string): void {
    for (const waiting of this.#waiting) this.#check(waiting)
    for (const [row, holder] of this.#holders) if (holder.xid === xid) this.#holders.delete(row)
  }

  #check(waiting: Waiting): void {
    const { xid, rows, since } = waiting
    const holder = this.#holders.get(rows[0]!)
    if (this.lockWait === null || !this.#waiting.has(waiting) || !holder || holder.xid === xid) return
    const pauses = waiting.transfers * RETRY_MS + (this.store.missingAnchors - waiting.refusalsBefore) * RETRY_MIN_MS
    const furtherDelay = Math.max(0, this.network.lateMs - waiting.lateBefore - LATE_MS) + pauses
    const isLate = (from = Number.POSITIVE_INFINITY) => this.#now() > Math.max(since, from) + PROMPT_MS + furtherDelay
    if (isLate(holder.rollsBackAt)) throw new Breach(`${xid} waits for ${holder.xid}, which rolls back`)
    // A holder looks younger to a leader whose clock is behind that of an earlier one, but never younger than the wait.
    const { offset = 0, most = 0 } = this.#clocks.get(fragmentOf(holder.xid)) ?? {}
    const seemsSince = Math.max(holder.since, Math.min(holder.since + most - offset, since))
    if (isLate(seemsSince + this.lockWait))
      throw new Breach(`${xid} waits for ${holder.xid}, which has had the row for long`)
  }
}
