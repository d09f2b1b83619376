// Remembers how recent transactions ended, so that a retried commit or rollback gets the true answer. It takes 12 bytes
// a transaction and 8 for the index. Two gateways may choose the same transaction id, so an entry also has a hash of
// the XID's `host:port`.
// No operation takes long, however much is remembered, because all requests would wait for it.
import { GlobalStatus } from '../../wire/messages/codes.ts'
import { splitTransactionId } from '../../wire/xid.ts'

/**
 * Two generations of up to half the limit each. New transactions go into the younger one. When it is full, the older
 * one is forgotten. So between `limit / 2` and `limit` transactions are remembered, the same ones on every replica.
 */
export class Outcomes {
  readonly #half: number
  #young: Generation
  #old: Generation | null = null

  constructor(limit: number) {
    this.#half = Math.max(1, Math.floor(limit / 2))
    this.#young = new Generation(this.#half)
  }

  /** The final status of the transaction; 0 if it is not remembered. */
  get(xid: string): number {
    const id = splitTransactionId(xid)
    if (!id) return 0
    const { high, low } = id
    const young = this.#young.mayContain(high, low) ? this.#young : null
    const old = this.#old?.mayContain(high, low) ? this.#old : null
    // Most ids that are looked up are new.
    if (!young && !old) return 0
    const named = withAddress(xid, high)
    return (
      young?.get(named, low) ||
      old?.get(named, low) ||
      (young?.hasUnnamed && young.get(high, low)) ||
      (old?.hasUnnamed && old.get(high, low)) ||
      0
    )
  }

  add(xid: string, status: number): void {
    const id = splitTransactionId(xid)
    if (!id) return
    if (this.#young.size >= this.#half) {
      this.#old = this.#young
      // The next generation will grow as large as this one. It gets that size at once, because growing is a pause.
      this.#young = new Generation(this.#half, this.#half)
    }
    this.#young.put(withAddress(xid, id.high), id.low, status)
  }

  get size(): number {
    return this.#young.size + (this.#old?.size ?? 0)
  }

  /** The current entries, oldest first, for a snapshot. Later additions do not show in them. */
  freeze(): FrozenOutcomes {
    return [this.#old, this.#young].filter((g): g is Generation => g !== null).map((g) => g.entries)
  }

  /**
   * Allocates the generations for what `freeze` returned, given the number of transactions in each. {@link load} fills
   * them.
   */
  expect(sizes: readonly number[]): void {
    const generations = sizes.map((size) => new Generation(this.#half, size))
    this.#young = generations.at(-1) ?? new Generation(this.#half)
    this.#old = generations.length > 1 ? generations[0]! : null
  }

  /** Adds the next transactions of a generation. */
  load(generation: number, entries: Buffer): void {
    const into = generation === 0 && this.#old ? this.#old : this.#young
    into.load(entries)
  }
}

/**
 * One buffer for each generation, with {@link OUTCOME_BYTES} for each transaction, as in a snapshot: 7 bytes for the
 * high part of the id, 4 for the low part, 1 for the status. The high part takes 34 bits, and the 19 bits above it are
 * the hash of the address. They are 0 in snapshots of older versions, and then match any address.
 */
export type FrozenOutcomes = readonly Buffer[]

export const OUTCOME_BYTES = 12
/** The high part of an id is below this. */
const ADDRESS = 2 ** 34
const MAX_ADDRESS = 2 ** 19 - 1
const LOW = 7
const STATUS = 11
const INITIAL = 1024
/**
 * After the index has grown, this many entries move to the new one with each addition. All have moved before it grows
 * again.
 */
const MOVED_AT_A_TIME = 2
const NO_INDEX = new Uint32Array(0)
/** Number of neighbouring ids that share a line of the index, as a power of two. */
const LINE_BITS = 3

/** An append-only table with an open-addressing index over it. */
class Generation {
  readonly #limit: number
  size = 0
  #bytes: Buffer
  #view: DataView
  /** Positions in the table plus one; 0 is free. It is twice as long as the table. */
  #index: Uint32Array
  /** The index before it grew, for entries that have not moved. */
  #before: Uint32Array = NO_INDEX
  /** How many of the first `#grownAt` entries have moved. All later ones are in the index. */
  #moved = 0
  #grownAt = 0
  /** Whether any entry has no hash of an address. */
  hasUnnamed = false
  /**
   * The upper and lower part of the largest stored id, without its address. Most ids that are looked up are new, and so
   * larger.
   */
  #maxIdHigh = -1
  #maxIdLow = -1

  /** @param length initial size in entries; it grows up to `limit` */
  constructor(limit: number, length = Math.min(limit, INITIAL)) {
    this.#limit = limit
    this.#bytes = Buffer.alloc(length * OUTCOME_BYTES)
    this.#view = viewOf(this.#bytes)
    this.#index = new Uint32Array(powerOfTwo(length * 2))
  }

  /** Adds entries. The capacity must be sufficient for them. */
  load(entries: Buffer): void {
    this.#bytes.set(entries, this.size * OUTCOME_BYTES)
    for (const end = this.size + entries.length / OUTCOME_BYTES; this.size < end; this.size++) {
      this.#enter(this.size)
      this.#note(this.#high(this.size), this.#low(this.size))
    }
  }

  get #capacity(): number {
    return this.#bytes.length / OUTCOME_BYTES
  }

  get entries(): Buffer {
    return this.#bytes.subarray(0, this.size * OUTCOME_BYTES)
  }

  get(high: number, low: number): number {
    const place = this.#place(high, low)
    return place === 0 ? 0 : this.#bytes[(place - 1) * OUTCOME_BYTES + STATUS]!
  }

  /** Adds an entry. Existing entries never change, because a snapshot may be writing them. */
  put(high: number, low: number, status: number): void {
    const known = this.get(high, low)
    if (known === status) return
    if (this.size === this.#capacity) this.#grow()
    const at = this.size * OUTCOME_BYTES
    // Byte by byte, because Node's own methods for 24 bits take longer than all the rest.
    const top = Math.floor(high / 0x1_0000_0000)
    this.#bytes[at] = top >>> 16
    this.#bytes[at + 1] = top >>> 8
    this.#bytes[at + 2] = top
    this.#view.setUint32(at + 3, high)
    this.#view.setUint32(at + LOW, low)
    // A transaction ends once. A different status belongs to a second transaction with the same id and address hash.
    // The two cannot be told apart, so the outcome is stored as unknown.
    this.#bytes[at + STATUS] = known === 0 ? status : GlobalStatus.Finished
    this.#enter(this.size++)
    this.#note(high, low)
    for (let n = 0; n < MOVED_AT_A_TIME && this.#moved < this.#grownAt; n++) this.#enter(this.#moved++)
    if (this.#moved === this.#grownAt) this.#before = NO_INDEX
  }

  /** Whether the id may be stored here. `high` has no address. */
  mayContain(high: number, low: number): boolean {
    return high < this.#maxIdHigh || (high === this.#maxIdHigh && low <= this.#maxIdLow)
  }

  #note(named: number, low: number): void {
    const high = named % ADDRESS
    if (high === named) this.hasUnnamed = true
    if (this.mayContain(high, low)) return
    this.#maxIdHigh = high
    this.#maxIdLow = low
  }

  #high(place: number): number {
    const at = place * OUTCOME_BYTES
    const b = this.#bytes
    const top = (b[at]! << 16) | (b[at + 1]! << 8) | b[at + 2]!
    return top * 0x1_0000_0000 + this.#view.getUint32(at + 3)
  }

  #low(place: number): number {
    return this.#view.getUint32(place * OUTCOME_BYTES + LOW)
  }

  /** The position of an id in the table plus one; 0 if it is not there. */
  #place(high: number, low: number): number {
    return this.#index[this.#slot(this.#index, high, low)]! || this.#placeBefore(high, low)
  }

  /** The same for entries that have not moved to the new index. */
  #placeBefore(high: number, low: number): number {
    return this.#before.length === 0 ? 0 : this.#before[this.#slot(this.#before, high, low)]!
  }

  /** If an id has two entries, the index has the later one. */
  #enter(place: number): void {
    const slot = this.#slot(this.#index, this.#high(place), this.#low(place))
    this.#index[slot] = Math.max(this.#index[slot]!, place + 1)
  }

  /** The slot of an id in an index, or the free slot where it belongs. */
  #slot(index: Uint32Array, high: number, low: number): number {
    const mask = index.length - 1
    let slot = hash(high, low) & mask
    for (;;) {
      const place = index[slot]!
      if (place === 0 || (this.#low(place - 1) === low && this.#high(place - 1) === high)) return slot
      slot = (slot + 1) & mask
    }
  }

  #grow(): void {
    const length = Math.max(this.size + 1, Math.min(this.#limit, this.#capacity * 2))
    const bytes = Buffer.alloc(length * OUTCOME_BYTES)
    bytes.set(this.#bytes)
    this.#bytes = bytes
    this.#view = viewOf(bytes)
    this.#before = this.#index
    this.#index = new Uint32Array(powerOfTwo(length * 2))
    this.#moved = 0
    this.#grownAt = this.size
  }
}

/** The high part of an id, with the hash of the address above it. */
function withAddress(xid: string, high: number): number {
  let hash = 0
  for (let i = 0, end = xid.lastIndexOf(':'); i < end; i++) hash = Math.imul(hash ^ xid.charCodeAt(i), 0x01000193)
  hash = Math.imul(hash ^ (hash >>> 15), 0x85ebca6b)
  return (1 + ((hash >>> 8) % MAX_ADDRESS)) * ADDRESS + high
}

/**
 * Ids of one moment differ by two (the lowest bit marks a traced one) and end at about the same time, so this hash puts
 * a few of them into one cache line. Otherwise each would need a memory access of its own, which would be most of the
 * cost of recording an end.
 */
function hash(high: number, low: number): number {
  const mixed = Math.imul((low >>> (LINE_BITS + 1)) ^ Math.imul(high | 0, 0x9e3779b1), 0x85ebca6b)
  return ((mixed ^ (mixed >>> 15)) << LINE_BITS) | ((low >>> 1) & ((1 << LINE_BITS) - 1))
}

function viewOf(bytes: Buffer): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
}

function powerOfTwo(n: number): number {
  return 2 ** Math.ceil(Math.log2(Math.max(2, n)))
}
