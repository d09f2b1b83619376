// A delta snapshot contains only the bytes that an earlier, full snapshot lacks: its base. Its last chunks are a table
// that says which ranges of the base belong between these bytes. Put together, they are exactly the bytes of a full
// snapshot, so the state machine reads both kinds alike.
import { Reader, Writer } from '../base/bytes.ts'
import { CHUNK_BYTES } from '../base/limits.ts'

/**
 * A range of the base. Ranges are in ascending order and do not overlap, so the base is read once, from its beginning
 * to its end.
 */
export interface Range {
  /** How many of the delta's own bytes precede the range. */
  readonly at: number
  /** The range's offset in the base. */
  readonly start: number
  readonly length: number
}

const RANGE_BYTES = 21
const RANGES_PER_CHUNK = Math.floor(CHUNK_BYTES / RANGE_BYTES)
const NOTHING = Buffer.alloc(0)

/** The chunks of the table. */
export function* writeRanges(ranges: readonly Range[]): Generator<Buffer> {
  for (let first = 0; first < ranges.length; first += RANGES_PER_CHUNK) {
    const some = ranges.slice(first, first + RANGES_PER_CHUNK)
    const w = new Writer(some.length * RANGE_BYTES)
    for (const { at, start, length } of some) {
      w.u53(at)
      w.u53(start)
      w.u53(length)
    }
    yield w.written
  }
}

function* readRanges(table: readonly Buffer[]): Generator<Range> {
  for (const chunk of table) {
    for (const r = new Reader(chunk); r.left > 0;) yield { at: r.u53(), start: r.u53(), length: r.u53() }
  }
}

/** Reads a series of chunks forward, as one series of bytes. */
class Cursor {
  readonly #chunks: AsyncIterator<Buffer>
  #chunk: Buffer = NOTHING
  /** Position of the chunk among all bytes. */
  #offset = 0

  constructor(chunks: AsyncIterator<Buffer>) {
    this.#chunks = chunks
  }

  /** The bytes from `start` to `end`, as far as the current chunk has them. Null: they begin in a later one. */
  piece(start: number, end: number): Buffer | null {
    const from = start - this.#offset
    return from < this.#chunk.length ? this.#chunk.subarray(from, end - this.#offset) : null
  }

  /** False: there are no more chunks. */
  async advance(): Promise<boolean> {
    this.#offset += this.#chunk.length
    const next = await this.#chunks.next()
    this.#chunk = next.done ? NOTHING : next.value
    return !next.done
  }
}

/**
 * Passes the bytes of the whole snapshot to `take`, in pieces of up to two chunks. Both series of chunks are read to
 * their end, where they are checked.
 */
export async function joinDelta(
  table: readonly Buffer[],
  ownChunks: AsyncIterator<Buffer>,
  baseChunks: AsyncIterator<Buffer>,
  take: (bytes: Buffer) => void
): Promise<void> {
  const own = new Cursor(ownChunks)
  const base = new Cursor(baseChunks)
  let pieces: Buffer[] = []
  const flush = () => {
    if (pieces.length > 0) take(pieces.length === 1 ? pieces[0]! : Buffer.concat(pieces))
    pieces = []
  }
  for (const [cursor, start, end] of partsOf(table, own, base)) {
    for (let at = start; at < end;) {
      const piece = cursor.piece(at, end)
      if (piece) {
        pieces.push(piece)
        at += piece.length
      } else {
        flush()
        if (!(await cursor.advance())) break
      }
    }
  }
  while (await base.advance());
}

/** In the order of the whole snapshot: whose bytes follow, and from where to where. */
function* partsOf(table: readonly Buffer[], own: Cursor, base: Cursor): Generator<[Cursor, number, number]> {
  let done = 0
  for (const { at, start, length } of readRanges(table)) {
    yield [own, done, at]
    yield [base, start, start + length]
    done = at
  }
  yield [own, done, Number.POSITIVE_INFINITY]
}
