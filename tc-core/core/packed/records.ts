// Numbered records of bytes, outside of the heap. They lie in large buffers (segments). When records are removed, the
// gaps are reclaimed step by step.
import type { Reader, Writer } from '../../base/bytes.ts'

const SEGMENT_BYTES = 1024 * 1024
/** Records in each table. */
const TABLE = 4096
const COLUMNS = 4
/** Records that one step of reclaiming looks at. */
const STEP = 1024
/** Unused bytes that are not worth reclaiming. */
const FEW_BYTES = 4 * SEGMENT_BYTES

interface Segment {
  readonly bytes: Buffer
  /** Bytes of records, plus one while more may be added. */
  used: number
}

interface Table {
  /**
   * For each record: its segment, its offset there, its length, and the length of the notes after it. A free record has
   * the link of the free list in place of the segment.
   */
  readonly places: Uint32Array
  readonly sequences: Float64Array
  /** Where each record begins in the base snapshot (see snapshot/reuse.ts); 0 if it is not there. */
  readonly starts: Float64Array
}

function newTable(): Table {
  return {
    places: new Uint32Array(TABLE * COLUMNS),
    sequences: new Float64Array(TABLE),
    starts: new Float64Array(TABLE)
  }
}

export class Records {
  #segments: (Segment | null)[] = []
  #freeSegments: number[] = []
  /** The segment that new records are written to, and its end; -1 if there is none. */
  #current = -1
  #end = 0
  #tables: Table[] = []
  /** Head of the free list: the first free number plus one, or 0. */
  #free = 0
  /** Numbers that were ever used. */
  #used = 0
  /** Bytes of all segments, and of all records. */
  #held = 0
  #live = 0
  #reclaimed = 0
  #inBase = 0
  size = 0

  /** Bytes of memory, without the tables. */
  get held(): number {
    return this.#held
  }

  /** Bytes of the records. */
  get live(): number {
    return this.#live
  }

  /** Bytes of the records that are in the base snapshot. */
  get inBase(): number {
    return this.#inBase
  }

  /**
   * Copies a record from the writer, and returns its number.
   * @param end where the record ends; its notes follow, up to the writer's position
   */
  add(sequence: number, w: Writer, end: number): number {
    const at = this.#room(w.pos)
    w.bytes.copy(this.#segments[this.#current]!.bytes, at, 0, w.pos)
    return this.#enter(sequence, this.#current, at, end, w.pos - end)
  }

  /**
   * Makes a segment of a buffer that already contains records, for {@link adopt}. Returns the segment's number. The
   * buffer is kept until {@link release} is called and all its records are gone.
   */
  keep(bytes: Buffer): number {
    this.#held += bytes.length
    this.#live++
    const segment = { bytes, used: 1 }
    const free = this.#freeSegments.pop()
    if (free === undefined) return this.#segments.push(segment) - 1
    this.#segments[free] = segment
    return free
  }

  adopt(sequence: number, segment: number, start: number, end: number): number {
    return this.#enter(sequence, segment, start, end - start, 0)
  }

  /** No more records of this buffer will be adopted. */
  release(segment: number): void {
    this.#leave(segment, 1)
  }

  sequenceOf(number: number): number {
    return this.#tables[Math.floor(number / TABLE)]!.sequences[number % TABLE]!
  }

  /** The length of the record without its notes. */
  lengthOf(number: number): number {
    return this.#tables[Math.floor(number / TABLE)]!.places[(number % TABLE) * COLUMNS + 2]!
  }

  startInBase(number: number): number {
    return this.#tables[Math.floor(number / TABLE)]!.starts[number % TABLE]!
  }

  /** @param start above 0, because a snapshot begins with a header */
  noteInBase(number: number, start: number): void {
    const { places, starts } = this.#tables[Math.floor(number / TABLE)]!
    const column = (number % TABLE) * COLUMNS
    starts[number % TABLE] = start
    this.#inBase += places[column + 2]! + places[column + 3]!
  }

  forgetBase(): void {
    if (this.#inBase > 0) for (const { starts } of this.#tables) starts.fill(0)
    this.#inBase = 0
  }

  /** Whether this text is in the record at `place`, after its length in two bytes. */
  hasText(number: number, place: number, text: string): boolean {
    const { places } = this.#tables[Math.floor(number / TABLE)]!
    const column = (number % TABLE) * COLUMNS
    const { bytes } = this.#segments[places[column]!]!
    let at = places[column + 1]! + place
    const length = (bytes[at]! << 8) | bytes[at + 1]!
    at += 2
    if (length !== text.length) return length > text.length && bytes.toString('utf8', at, at + length) === text
    // From the end, because XIDs begin with the same characters.
    for (let i = length - 1; i >= 0; i--) {
      // `text` has as many characters as the stored text has bytes, so the two can be equal only in ASCII.
      const code = text.charCodeAt(i)
      if (bytes[at + i] !== code || code > 0x7f) return false
    }
    return true
  }

  /** Lets the reader read the record and its notes. Returns where the notes begin. */
  open(number: number, r: Reader): number {
    const { places } = this.#tables[Math.floor(number / TABLE)]!
    const column = (number % TABLE) * COLUMNS
    const start = places[column + 1]!
    const end = start + places[column + 2]!
    r.reset(this.#segments[places[column]!]!.bytes, start, end + places[column + 3]!)
    return end
  }

  /** Writes the record without its notes. */
  copy(number: number, w: Writer): void {
    const { places } = this.#tables[Math.floor(number / TABLE)]!
    const column = (number % TABLE) * COLUMNS
    const start = places[column + 1]!
    w.raw(this.#segments[places[column]!]!.bytes, start, start + places[column + 2]!)
  }

  /** Always returns false, so that a caller that has failed to pack an item can return the result. */
  remove(number: number): false {
    const { places, starts } = this.#tables[Math.floor(number / TABLE)]!
    const column = (number % TABLE) * COLUMNS
    const bytes = places[column + 2]! + places[column + 3]!
    this.#leave(places[column]!, bytes)
    if (starts[number % TABLE] !== 0) this.#inBase -= bytes
    starts[number % TABLE] = 0
    places[column] = this.#free
    places[column + 2] = 0
    this.#free = number + 1
    if (--this.size === 0) this.#clear()
    return false
  }

  /**
   * Moves some records out of segments that are more than half empty, so that their memory becomes free. Returns false
   * if that is not worth it.
   */
  reclaim(): boolean {
    if (this.size === 0 || this.#held - this.#live < Math.max(this.#live, FEW_BYTES)) return false
    for (let n = 0; n < STEP; n++) {
      if (++this.#reclaimed >= this.#used) this.#reclaimed = 0
      const { places } = this.#tables[Math.floor(this.#reclaimed / TABLE)]!
      const column = (this.#reclaimed % TABLE) * COLUMNS
      if (places[column + 2] === 0) continue
      const from = places[column]!
      const { bytes, used } = this.#segments[from]!
      if (from === this.#current || used * 2 > bytes.length) continue
      const length = places[column + 2]! + places[column + 3]!
      const start = places[column + 1]!
      const at = this.#room(length)
      bytes.copy(this.#segments[this.#current]!.bytes, at, start, start + length)
      this.#leave(from, length)
      this.#take(this.#current, length)
      places[column] = this.#current
      places[column + 1] = at
    }
    return true
  }

  /** Allocates bytes in the current segment, or in a new one, and returns their offset. */
  #room(length: number): number {
    if (this.#current < 0 || this.#end + length > SEGMENT_BYTES) {
      const full = this.#current
      this.#current = this.keep(Buffer.allocUnsafeSlow(SEGMENT_BYTES))
      this.#end = 0
      if (full >= 0) this.release(full)
    }
    this.#end += length
    return this.#end - length
  }

  #enter(sequence: number, segment: number, start: number, length: number, notes: number): number {
    const number = this.#free > 0 ? this.#free - 1 : this.#used++
    const table = Math.floor(number / TABLE)
    if (table === this.#tables.length) this.#tables.push(newTable())
    const { places, sequences } = this.#tables[table]!
    const column = (number % TABLE) * COLUMNS
    if (this.#free > 0) this.#free = places[column]!
    places[column] = segment
    places[column + 1] = start
    places[column + 2] = length
    places[column + 3] = notes
    sequences[number % TABLE] = sequence
    this.#take(segment, length + notes)
    this.size++
    return number
  }

  #take(segment: number, bytes: number): void {
    this.#segments[segment]!.used += bytes
    this.#live += bytes
  }

  #leave(segment: number, bytes: number): void {
    this.#live -= bytes
    if ((this.#segments[segment]!.used -= bytes) > 0) return
    this.#held -= this.#segments[segment]!.bytes.length
    this.#segments[segment] = null
    this.#freeSegments.push(segment)
  }

  /** Frees the tables, which a peak of load may have left behind. */
  #clear(): void {
    this.#tables = []
    this.#free = 0
    this.#used = 0
    this.#reclaimed = 0
  }
}
