// Cursors for reading and writing big-endian bytes. Every codec of this project uses them.

/**
 * The input ends inside a value. There is one shared instance, because incomplete input is normal (v0 frames) and must
 * be cheap.
 */
export class ShortInput extends Error {
  static readonly instance = new ShortInput('input ends inside a value')
  /**
   * Position in the reader's bytes where the incomplete value ends. Reading again is useless until that many bytes are
   * there.
   */
  need = 0
}

/** Scratch space to split and join 64-bit numbers. Node's own methods create a BigInt for each half. */
const wide = new DataView(new ArrayBuffer(8))

/** Up to this many bytes or characters, a loop in JavaScript is faster than a call into Node's native code. */
const SHORT = 64

/**
 * The last text of each length in bytes. The next text is often the same; reusing it saves creating and hashing a new
 * string.
 */
const lastTexts: string[] = new Array(SHORT + 1).fill('')

/** Whether the `n` bytes are this text. Compares from the end, because XIDs start with the same characters. */
function isAt(text: string, bytes: Buffer, at: number, n: number): boolean {
  // Equal numbers of characters and bytes mean that the text is ASCII: other characters take more bytes, or were
  // invalid UTF-8.
  if (text.length !== n) return false
  for (let i = n - 1; i >= 0; i--) if (text.charCodeAt(i) !== bytes[at + i]) return false
  return true
}

/** Reads from `bytes[pos, end)`. A read that would pass `end` throws {@link ShortInput}. */
export class Reader {
  bytes: Buffer
  pos: number
  end: number

  constructor(bytes: Buffer, pos = 0, end = bytes.length) {
    this.bytes = bytes
    this.pos = pos
    this.end = end
  }

  reset(bytes: Buffer, pos: number, end: number): this {
    this.bytes = bytes
    this.pos = pos
    this.end = end
    return this
  }

  get left(): number {
    return this.end - this.pos
  }

  /** Skips `n` bytes and returns where they began. */
  skip(n: number): number {
    const at = this.pos
    if (n < 0 || at + n > this.end) {
      ShortInput.instance.need = at + n
      throw ShortInput.instance
    }
    this.pos = at + n
    return at
  }

  u8(): number {
    return this.bytes[this.skip(1)]!
  }

  i8(): number {
    return (this.bytes[this.skip(1)]! << 24) >> 24
  }

  u16(): number {
    const at = this.skip(2)
    return (this.bytes[at]! << 8) | this.bytes[at + 1]!
  }

  i16(): number {
    return (this.u16() << 16) >> 16
  }

  i32(): number {
    const at = this.skip(4)
    const b = this.bytes
    return (b[at]! << 24) | (b[at + 1]! << 16) | (b[at + 2]! << 8) | b[at + 3]!
  }

  u32(): number {
    return this.i32() >>> 0
  }

  i64(): bigint {
    const at = this.skip(8)
    for (let i = 0; i < 8; i++) wide.setUint8(i, this.bytes[at + i]!)
    return wide.getBigInt64(0)
  }

  /** An unsigned 53-bit integer in 7 bytes: used for indexes, terms and times. */
  u53(): number {
    const at = this.skip(7)
    return this.bytes.readUIntBE(at, 3) * 0x1_0000_0000 + this.bytes.readUInt32BE(at + 3)
  }

  /** Reads `n` bytes of UTF-8. */
  text(n: number): string {
    if (n === 0) return ''
    const at = this.skip(n)
    if (n > SHORT) return this.bytes.toString('utf8', at, this.pos)
    const last = lastTexts[n]!
    if (isAt(last, this.bytes, at, n)) return last
    return (lastTexts[n] = this.bytes.toString('utf8', at, this.pos))
  }

  /** Reads `n` bytes without copying them. */
  raw(n: number): Buffer {
    const at = this.skip(n)
    return this.bytes.subarray(at, this.pos)
  }
}

/** Views longer than this are not cached (bytes). */
const MAX_VIEW = 256

/** Writes to a buffer that grows. Growing replaces `bytes`, so take it only after the last write. */
export class Writer {
  bytes: Buffer
  pos = 0
  /**
   * Cached views of `written`, by length. Lengths repeat often, and creating a view costs more than writing its bytes.
   */
  #views: (Buffer | undefined)[] = []

  constructor(size = 1024) {
    this.bytes = Buffer.allocUnsafeSlow(size)
  }

  /** Reserves `n` bytes and returns their position. */
  room(n: number): number {
    const at = this.pos
    if (at + n > this.bytes.length) this.#grow(at + n)
    this.pos = at + n
    return at
  }

  #grow(size: number): void {
    const bigger = Buffer.allocUnsafeSlow(Math.max(size, this.bytes.length * 2))
    this.bytes.copy(bigger, 0, 0, this.pos)
    this.bytes = bigger
    this.#views = []
  }

  u8(value: number): void {
    const at = this.room(1)
    this.bytes[at] = value
  }

  u16(value: number): void {
    const at = this.room(2)
    this.bytes[at] = value >>> 8
    this.bytes[at + 1] = value
  }

  i32(value: number): void {
    const at = this.room(4)
    this.setI32(at, value)
  }

  i64(value: bigint): void {
    wide.setBigInt64(0, value)
    if (wide.getBigInt64(0) !== value) throw new RangeError(`${value} does not fit 64 bits`)
    const at = this.room(8)
    this.setI32(at, wide.getInt32(0))
    this.setI32(at + 4, wide.getInt32(4))
  }

  u53(value: number): void {
    const at = this.room(7)
    this.bytes.writeUIntBE(Math.floor(value / 0x1_0000_0000), at, 3)
    this.bytes.writeUInt32BE(value >>> 0, at + 3)
  }

  raw(source: Uint8Array, start = 0, end = source.length): void {
    const n = end - start
    const at = this.room(n)
    const b = this.bytes
    if (n > SHORT) b.set(start === 0 && end === source.length ? source : source.subarray(start, end), at)
    else for (let i = 0; i < n; i++) b[at + i] = source[start + i]!
  }

  /** Writes UTF-8 and returns its length in bytes. The caller writes the length field, if there is one. */
  text(value: string): number {
    const { length } = value
    if (length === 0) return 0
    const at = this.room(length * 3)
    const n = length <= SHORT ? this.#ascii(value, at) : -1
    const written = n === length ? n : this.bytes.write(value, at, 'utf8')
    this.pos = at + written
    return written
  }

  /** Writes up to 255 bytes of UTF-8 after their length. */
  shortText(value: string): void {
    const at = this.room(1)
    const length = this.text(value)
    // The length is stored only now, because writing the text may have replaced `bytes`.
    this.bytes[at] = length
  }

  /** Writes ASCII characters up to the first other one, and returns how many. */
  #ascii(value: string, at: number): number {
    const b = this.bytes
    for (let i = 0; i < value.length; i++) {
      const code = value.charCodeAt(i)
      if (code > 0x7f) return i
      b[at + i] = code
    }
    return value.length
  }

  setU16(at: number, value: number): void {
    this.bytes[at] = value >>> 8
    this.bytes[at + 1] = value
  }

  setI32(at: number, value: number): void {
    const b = this.bytes
    b[at] = value >>> 24
    b[at + 1] = value >>> 16
    b[at + 2] = value >>> 8
    b[at + 3] = value
  }

  /** The bytes written so far, not copied: valid until the next write. */
  get written(): Buffer {
    const { pos } = this
    if (pos > MAX_VIEW) return this.bytes.subarray(0, pos)
    return (this.#views[pos] ??= this.bytes.subarray(0, pos))
  }
}
