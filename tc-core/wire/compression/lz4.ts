// Unpacks LZ4: the frame format that clients send since 2.6, and the block stream of lz4-java that older clients send.
// Both have the same compressor byte. Checksums are ignored: TCP has its own, and a damaged body is detected when it is
// decoded.

const FRAME_MAGIC = 0x184d2204
const BLOCK_MAGIC = 'LZ4Block'
const BLOCK_HEADER_BYTES = 21
/** Flags of a frame: optional parts of its header and after its blocks. */
const FLAG = { version: 0xc0, blockChecksum: 0x10, contentSize: 0x08, dictionary: 0x01 }
const VERSION_1 = 0x40
const STORED = 0x8000_0000
/** The high half of a block's token in the stream of lz4-java. */
const METHOD = { raw: 0x10, lz4: 0x20 }
const INITIAL_BYTES = 4096

/** Throws RangeError if the data is incomplete, and Error if it is invalid or unpacks to more than `max` bytes. */
export function unpackLz4(body: Buffer, max: number): Buffer {
  const out = new Unpacked(max)
  if (body.length >= 4 && body.readUInt32LE(0) === FRAME_MAGIC) unpackFrame(body, out)
  else unpackBlocks(body, out)
  return out.bytes
}

function unpackFrame(body: Buffer, out: Unpacked): void {
  const flags = body.readUInt8(4)
  if ((flags & FLAG.version) !== VERSION_1 || (flags & FLAG.dictionary) !== 0) throw new Error('it is not an LZ4 frame')
  let pos = 7 + ((flags & FLAG.contentSize) !== 0 ? 8 : 0)
  for (;;) {
    const size = body.readUInt32LE(pos)
    pos += 4
    if (size === 0) return
    const end = pos + (size & ~STORED)
    if (end > body.length) throw new RangeError('an LZ4 block is incomplete')
    if (size >= STORED) out.copy(body, pos, end)
    else out.block(body, pos, end)
    pos = end + ((flags & FLAG.blockChecksum) !== 0 ? 4 : 0)
  }
}

function unpackBlocks(body: Buffer, out: Unpacked): void {
  for (let pos = 0; ;) {
    if (pos + BLOCK_HEADER_BYTES > body.length || body.toString('latin1', pos, pos + 8) !== BLOCK_MAGIC)
      throw new Error('it is not an LZ4 block')
    const method = body.readUInt8(pos + 8) & 0xf0
    const packed = body.readUInt32LE(pos + 9)
    const size = body.readUInt32LE(pos + 13)
    pos += BLOCK_HEADER_BYTES
    if (size === 0) return
    const end = pos + packed
    if (end > body.length) throw new RangeError('an LZ4 block is incomplete')
    if (method === METHOD.raw) out.copy(body, pos, end)
    else if (method === METHOD.lz4) out.block(body, pos, end)
    else throw new Error('an LZ4 block has an unknown method')
    pos = end
  }
}

/** The data unpacked so far. Blocks may refer to earlier data. */
class Unpacked {
  readonly #max: number
  #buffer: Buffer
  #length = 0

  constructor(max: number) {
    this.#max = max
    this.#buffer = Buffer.alloc(Math.min(INITIAL_BYTES, max))
  }

  get bytes(): Buffer {
    return this.#buffer.subarray(0, this.#length)
  }

  #grow(more: number): number {
    const at = this.#length
    const length = at + more
    if (length > this.#max) throw new Error(`it unpacks to more than ${this.#max} bytes`)
    if (length > this.#buffer.length) {
      const bigger = Buffer.alloc(Math.min(Math.max(length, this.#buffer.length * 2), this.#max))
      this.#buffer.copy(bigger, 0, 0, at)
      this.#buffer = bigger
    }
    this.#length = length
    return at
  }

  copy(from: Buffer, start: number, end: number): void {
    const at = this.#grow(end - start)
    from.copy(this.#buffer, at, start, end)
  }

  /** Copies `n` bytes from `distance` bytes back. Copies one byte at a time, because source and target may overlap. */
  #repeat(distance: number, n: number): void {
    const at = this.#grow(n)
    if (distance === 0 || distance > at) throw new Error('an LZ4 match begins before the data')
    const bytes = this.#buffer
    for (let i = at; i < at + n; i++) bytes[i] = bytes[i - distance]!
  }

  /** Unpacks a block: pairs of literals and a match, and literals at the end. */
  block(from: Buffer, start: number, end: number): void {
    let pos = start
    const byte = (): number => {
      if (pos >= end) throw new RangeError('an LZ4 block ends inside a value')
      return from[pos++]!
    }
    const length = (nibble: number): number => {
      let n = nibble
      if (n === 15) for (let more = 255; more === 255; n += more) more = byte()
      return n
    }
    while (pos < end) {
      const token = byte()
      const literals = length(token >> 4)
      if (pos + literals > end) throw new RangeError('an LZ4 block ends inside a value')
      this.copy(from, pos, pos + literals)
      pos += literals
      if (pos === end) return
      const distance = byte() | (byte() << 8)
      this.#repeat(distance, length(token & 15) + 4)
    }
  }
}
