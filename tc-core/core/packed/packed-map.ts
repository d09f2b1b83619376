// A map whose idle items are kept as bytes: a million objects would keep the garbage collector busy. To its users, all
// items are ordinary objects, because every access by XID restores the object first. The bytes are those that a
// snapshot writes. Packing does not change the replicated state, so each replica packs when it wants to.
import { Reader, Writer } from '../../base/bytes.ts'
import { SlotMap } from '../../base/collections.ts'
import { hashText } from './hash.ts'
import { HashIndex } from './hash-index.ts'
import { Order } from './order.ts'
import { Records } from './records.ts'

export interface Packable {
  readonly xid: string
  /** Grows from one item to the next. */
  readonly sequence: number
  /** The item has not been used since the last round of packing. */
  isIdle: boolean
}

/** A packed item in a {@link Line}. */
export class Packed {
  sequence = 0
  number = 0
}

/** Visits all items in the order of their sequences, each one once, while the map changes. */
export interface Line<T> {
  /** The first item after this sequence. A returned `Packed` is valid only until the next call. */
  after(sequence: number): T | Packed | null
}

/** Larger items are not packed (bytes). They are rare, and reading one takes long. */
export const MAX_PACKED_BYTES = 8 * 1024
/** Offset of the XID in the bytes of an item. It follows the byte that tells the kind of the snapshot's part. */
const XID = 1
/** Packing an item, or failing to, takes as long as examining COST items, plus one for each {@link COST_BYTES}. */
const COST = 50
const COST_BYTES = 16
/** Stands in `#order` in place of a record's number if the item was packed, and is an object again. */
const WOKEN = 2 ** 32 - 1

const scratch = new Writer(2 * MAX_PACKED_BYTES)
const reader = new Reader(Buffer.alloc(0))

export abstract class PackedMap<T extends Packable> {
  /** The items that are *awake*, which means that they are objects. Those that were never packed are in order. */
  readonly #awake = new SlotMap<string, T>()
  /** Objects that were packed before, by sequence. */
  readonly #woken = new Map<number, T>()
  /** Sequence of the newest item. */
  #newest = 0
  readonly records = new Records()
  /**
   * What the items that are objects take on the heap (bytes). Code that changes an item's size must add the difference.
   */
  objectBytes = 0
  /** What the packed items would take on the heap (bytes). */
  unpackedBytes = 0
  readonly #byXid = new HashIndex()
  /** All items that are packed, or were packed before. */
  readonly #order = new Order()
  #round: Iterator<T> | null = null
  #sought = ''
  readonly #isSought = (number: number) => this.records.hasText(number, XID, this.#sought)

  /** Whether the item has nothing that its bytes could not hold. */
  protected abstract canPack(item: T): boolean
  /** Writes what a snapshot writes. */
  protected abstract write(w: Writer, item: T): void
  /** Writes what is not part of the replicated state. */
  protected abstract writeNotes(w: Writer, item: T): void
  /** @param notes where the notes begin */
  protected abstract read(r: Reader, sequence: number, notes: number): T
  /** The bytes that an item takes on the heap, see footprint.ts. */
  protected abstract weigh(item: T): number
  /** The item is now packed. */
  protected abstract packed(number: number, item: T): void
  /** The item is an object again. */
  protected abstract woke(number: number, item: T): void

  /** Adds the item to indexes besides that of the XIDs. Returns false if it cannot be packed. */
  protected index(_number: number, _item: T): boolean {
    return true
  }

  protected unindex(_number: number, _item: T): void {}

  get size(): number {
    return this.#awake.size + this.records.size
  }

  /** How many items are objects. */
  get awakeSize(): number {
    return this.#awake.size
  }

  has(xid: string): boolean {
    return this.#awake.has(xid) || this.#find(xid) >= 0
  }

  get(xid: string): T | undefined {
    const item = this.#awake.get(xid)
    if (item !== undefined) {
      item.isIdle = false
      return item
    }
    const number = this.#find(xid)
    return number < 0 ? undefined : this.wake(number)
  }

  set(xid: string, item: T): void {
    this.#awake.set(xid, item)
    this.#newest = item.sequence
    this.objectBytes += this.weigh(item)
  }

  delete(xid: string): T | undefined {
    const item = this.get(xid)
    if (!item) return undefined
    if (this.#order.size > 0 && this.#woken.delete(item.sequence)) this.#order.delete(item.sequence)
    this.#awake.delete(xid)
    this.objectBytes -= this.weigh(item)
    return item
  }

  /**
   * The items in order: all, or those among the latest sequences. Packed ones are returned as copies, and stay packed.
   */
  *values(latest = Number.POSITIVE_INFINITY): Generator<T> {
    const line = this.line()
    for (let next = line.after(Math.max(0, this.#newest - latest)); next; next = line.after(next.sequence)) {
      yield next instanceof Packed ? this.copy(next.number) : next
    }
  }

  /** All items that are not packed. */
  awake(): Generator<T> {
    return this.#awake.values()
  }

  /** Whether this is the item itself, and not a copy of a packed one. */
  isAwake(item: T): boolean {
    return this.#awake.get(item.xid) === item
  }

  /** The item with this sequence; a copy if it is packed. */
  at(sequence: number): T | undefined {
    const entry = this.#order.after(sequence - 1)
    if (entry?.sequence !== sequence) return undefined
    return entry.number === WOKEN ? this.#woken.get(sequence) : this.copy(entry.number)
  }

  /** Decodes a packed item into a new object. The item stays packed. */
  copy(number: number): T {
    const notes = this.records.open(number, reader)
    return this.read(reader, this.records.sequenceOf(number), notes)
  }

  /**
   * Returns a function that calls {@link copy} later. It works even when the item is gone, because the bytes of a
   * record are never overwritten.
   */
  protected copyLater({ number, sequence }: Packed): () => T {
    const notes = this.records.open(number, reader)
    const { bytes, pos, end } = reader
    return () => this.read(reader.reset(bytes, pos, end), sequence, notes)
  }

  line(): Line<T> {
    let awake = this.#awake.values()
    const packed = new Packed()
    let ahead: T | undefined = awake.next().value
    let newest = this.#newest
    return {
      after: (sequence) => {
        // An iterator that has ended does not go on with items that were added later.
        if (!ahead && this.#newest > newest) {
          awake = this.#awake.values()
          ahead = awake.next().value
        }
        newest = this.#newest
        // The item that was read ahead may have been removed or packed while others were visited.
        if (ahead && ahead.sequence > sequence && this.#awake.get(ahead.xid) !== ahead) ahead = awake.next().value
        while (ahead && ahead.sequence <= sequence) ahead = awake.next().value
        const entry = this.#order.size === 0 ? null : this.#order.after(sequence)
        if (!entry || (ahead && ahead.sequence < entry.sequence)) return ahead ?? null
        if (entry.number === WOKEN) return this.#woken.get(entry.sequence)!
        packed.sequence = entry.sequence
        packed.number = entry.number
        return packed
      }
    }
  }

  /**
   * Examines some items, and packs those that have not been used since the last round. Returns true at the end of a
   * round.
   * @param work maximum items that are examined; packing one counts as {@link COST}
   */
  packIdle(work: number): boolean {
    this.reclaim()
    this.#round ??= this.#awake.values()
    for (let done = 0; done < work; done++) {
      const item: T | undefined = this.#round.next().value
      if (!item) {
        this.#round = null
        return true
      }
      if (!item.isIdle) {
        item.isIdle = true
        continue
      }
      scratch.pos = 0
      this.pack(item)
      if (scratch.pos > 0) done += COST + scratch.pos / COST_BYTES
    }
    return false
  }

  /**
   * Gives up the current round, because an idle iterator keeps every hash table alive that V8 builds for the Map from
   * then on.
   */
  stopPacking(): void {
    this.#round = null
  }

  /** Frees some memory of packed items that are gone. Returns whether to go on. */
  reclaim(): boolean {
    return this.records.reclaim()
  }

  /** Returns false if the item has to stay an object. */
  pack(item: T): boolean {
    if (!this.canPack(item)) return false
    if (!this.#byXid.isSettled) this.settle()
    scratch.pos = 0
    this.write(scratch, item)
    const end = scratch.pos
    this.writeNotes(scratch, item)
    if (scratch.pos > MAX_PACKED_BYTES) return false
    const { xid, sequence } = item
    const number = this.records.add(sequence, scratch, end)
    if (!this.index(number, item)) return this.records.remove(number)
    const weight = this.weigh(item)
    if (!this.enter(number, hashText(xid), weight)) {
      this.unindex(number, item)
      return false
    }
    this.objectBytes -= weight
    this.packed(number, item)
    this.#woken.delete(sequence)
    this.#awake.delete(xid)
    return true
  }

  /** Keeps a buffer in which packed items lie, and returns its number. See {@link Records.keep}. */
  keep(bytes: Buffer): number {
    return this.records.keep(bytes)
  }

  release(segment: number): void {
    this.records.release(segment)
  }

  /**
   * Indexes an item whose record was just added. Returns false, and removes the record, if the index refuses it.
   * @param hash the hash of the XID
   */
  protected enter(number: number, hash: number, weight: number): boolean {
    if (!this.#byXid.add(hash, number)) return this.records.remove(number)
    this.#order.set(this.records.sequenceOf(number), number)
    this.unpackedBytes += weight
    return true
  }

  /**
   * Like `enter`, for the many records of a snapshot. They are indexed by the next {@link settle}, and those that the
   * index refuses become objects then.
   * @param hash the hash of the XID
   */
  protected enterLater(number: number, hash: number, weight: number): void {
    this.#byXid.addLater(hash, number)
    this.#order.set(this.records.sequenceOf(number), number)
    this.unpackedBytes += weight
  }

  /** Completes the indexes. Call this after items were adopted. */
  settle(): void {
    for (const number of new Set(this.settleIndexes())) this.wake(number)
  }

  /** Returns the items that are missing in an index. */
  protected settleIndexes(): number[] {
    return this.#byXid.settle()
  }

  /** Makes an object of a packed item. */
  protected wake(number: number): T {
    const item = this.copy(number)
    const { xid, sequence } = item
    this.#byXid.remove(hashText(xid), number)
    this.unindex(number, item)
    this.records.remove(number)
    const weight = this.weigh(item)
    this.unpackedBytes -= weight
    this.objectBytes += weight
    this.#order.set(sequence, WOKEN)
    this.#woken.set(sequence, item)
    this.#awake.set(xid, item)
    this.woke(number, item)
    return item
  }

  #find(xid: string): number {
    if (this.records.size === 0) return -1
    if (!this.#byXid.isSettled) this.settle()
    this.#sought = xid
    return this.#byXid.find(hashText(xid), this.#isSought)
  }
}
