// Remembers the values that the store has confirmed lately, as far as this process has written, read or received them.
// After a loss, the journal tells which transactions are affected, and an SQL store is repaired from it: see
// node/store-repair/.
import type { Clock } from '../base/runtime.ts'
import { isRepairable, type Storage } from '../storage/common/port.ts'
import type { Keys } from './keys.ts'

/** Older values are never put back: a store that lacks them was more likely restored on purpose (ms). */
export const JOURNAL_MS = 60_000
export const JOURNAL_BYTES = 32 * 1024 * 1024
/** Values that cannot be put back are kept up to this total size, only to report what a loss has affected. */
export const EVIDENCE_BYTES = 2 * 1024 * 1024
/** This many bytes identify a value: they contain the header of a record, or a whole manifest. */
export const HEAD_BYTES = 64
/** The memory of an entry without its value. */
const ENTRY_BYTES = 200

/** Numbered values, of which each builds on the one before. */
export interface Series {
  readonly kind: 'record' | 'chunk' | 'manifest'
  readonly keys: Keys
  /** For chunks, the index of their snapshot. */
  readonly snapshot: number
}

export interface Entry extends Series {
  readonly n: number
  /** On the steady clock (ms). */
  readonly at: number
  /** The value. Once the entry is dropped, only its first `HEAD_BYTES` remain. */
  bytes: Buffer
  isDropped: boolean
  /** The entry that was kept before it in its series. Values between them may be unknown. */
  previous: Entry | undefined
}

/**
 * A call to the store on which no decision depends: the write of a segment of the history or the counts, or a deletion
 * of the keys in `bytes`.
 */
export interface Chore {
  readonly kind: 'segment' | 'deletion'
  /** The key of a segment. For a deletion, the key of the value that replaces the deleted ones, if there is one. */
  readonly key: string
  readonly bytes: Buffer
  readonly at: number
}

export function keyOf({ kind, keys, snapshot, n }: Entry): string {
  return kind === 'record' ? keys.entry(n) : kind === 'chunk' ? keys.chunk(snapshot, n) : keys.manifest(n)
}

const nameOf = ({ kind, keys, snapshot }: Series): string =>
  kind === 'record' ? keys.prefix : `${keys.prefix}:${snapshot}`

export class Journal {
  /**
   * True if the store may lack some of the journal's values. It must then be compared with the journal before it is
   * used again.
   */
  isInDoubt = true
  bytes = 0
  /**
   * Checks the store for signs of a loss. It sets `isInDoubt` only if it finds one, so other calls need not wait for
   * the check. Never rejects.
   */
  lookForLoss: () => Promise<void> | undefined = () => undefined
  readonly #clock: Pick<Clock, 'steady'>
  readonly #storage: Pick<Storage, 'profile'>
  readonly #newest = new Map<string, Entry>()
  /** A queue of two stacks: the oldest item is the last of `#older`. */
  #older: (Entry | Chore)[] = []
  #newer: (Entry | Chore)[] = []
  #expiredUntil = Number.NEGATIVE_INFINITY

  constructor(clock: Pick<Clock, 'steady'>, storage: Pick<Storage, 'profile'>) {
    this.#clock = clock
    this.#storage = storage
  }

  doubt(): void {
    this.isInDoubt = true
  }

  /** Remembers a confirmed value. `bytes` is not copied. */
  keep(kind: Series['kind'], keys: Keys, n: number, bytes: Buffer, snapshot = 0): void {
    if (kind !== 'record' && !isRepairable(this.#storage)) return
    const at = this.#clock.steady()
    const entry: Entry = { kind, keys, snapshot, n, at, bytes, isDropped: false, previous: undefined }
    const name = nameOf(entry)
    entry.previous = this.#newest.get(name)
    // A replica that reads its log again meets the same values.
    if (entry.previous && entry.previous.n >= n) return
    this.#newest.set(name, entry)
    this.#add(entry)
  }

  keepChore(kind: Chore['kind'], key: string, bytes: Buffer): void {
    this.#add({ kind, key, bytes, at: this.#clock.steady() })
  }

  #add(item: Entry | Chore): void {
    this.#newer.push(item)
    this.bytes += ENTRY_BYTES + item.bytes.length
    this.#trim()
  }

  /**
   * Expires old values. To be called only while the store works, so that values do not age during an outage, however
   * long the failover takes.
   */
  age(): void {
    this.#expiredUntil = this.#clock.steady() - JOURNAL_MS
    this.#trim()
  }

  isExpired({ at, isDropped }: Entry): boolean {
    return isDropped || at < this.#expiredUntil
  }

  #trim(): void {
    while (this.bytes > EVIDENCE_BYTES) {
      if (this.#older.length === 0) [this.#older, this.#newer] = [this.#newer.reverse(), []]
      const item = this.#older.at(-1)!
      if (this.bytes <= JOURNAL_BYTES && item.at >= this.#expiredUntil && isRepairable(this.#storage)) return
      this.#older.pop()
      this.bytes -= ENTRY_BYTES + item.bytes.length
      if ('n' in item) this.#drop(item)
    }
  }

  /** The last dropped entry of a series stays as the anchor of the next, and shows a loss that goes deeper. */
  #drop(entry: Entry): void {
    entry.isDropped = true
    entry.previous = undefined
    entry.bytes = Buffer.from(entry.bytes.subarray(0, HEAD_BYTES))
    if (entry.kind === 'chunk' && this.#newest.get(nameOf(entry)) === entry) this.#newest.delete(nameOf(entry))
  }

  /** The newest entry of each series. */
  get ends(): Entry[] {
    return [...this.#newest.values()]
  }

  /** The chores that have not expired, the oldest first. */
  get chores(): Chore[] {
    const all = [...this.#older.toReversed(), ...this.#newer]
    return all.filter((item): item is Chore => !('n' in item) && item.at >= this.#expiredUntil)
  }

  /** The records of a log, the oldest first. */
  recordsOf(keys: Keys): Entry[] {
    return [...backFrom(this.#newest.get(keys.prefix))].filter(({ isDropped }) => !isDropped).reverse()
  }
}

export function* backFrom(newest: Entry | undefined): Generator<Entry> {
  for (let entry = newest; entry; entry = entry.previous) yield entry
}
