// Seata's frames, v0 and v1/v2: splits a byte stream into frames, and writes frames.
//   v1/v2:  da da | version | i32 full length | i16 head length | type | codec | compressor | i32 id | head map | body
//   v0:     da da | i16 flags | i16 type code (or body length) | i64 id | body without type code and without length
import { Reader, ShortInput, type Writer } from '../base/bytes.ts'
import type { Dialect } from '../base/fields.ts'
import { readFields } from '../base/schema.ts'
import { canCompress, compress } from './compression/compress.ts'
import { writeHeadMap } from './head-map.ts'
import { MessageType } from './messages/codes.ts'
import { isBadBody, schemaOf } from './messages/index.ts'

export const MAX_FRAME_BYTES = 8 * 1024 * 1024
export const HEADER_BYTES = 16
const V0_HEADER_BYTES = 14
const MAGIC = 0xdada
/** A frame begins with this byte twice. */
export const MAGIC_BYTE = 0xda

const V0_REQUEST = 0x80
const V0_ASYNC = 0x40
const V0_HEARTBEAT = 0x20
const V0_SEATA = 0x10

/** The header of a frame, and the position of its body in `bytes`. The reader reuses one object for all frames. */
export interface Frame {
  version: 0 | 1 | 2
  /** See MessageType. The flags of v0 are converted to it. */
  messageType: number
  codec: number
  compressor: number
  /** Request id, chosen by the sender. */
  id: number
  bytes: Buffer
  /** Start of the head map, which ends at `bodyStart`. It may be empty. */
  headStart: number
  bodyStart: number
  bodyEnd: number
  /** The type code of a v0 message, which is in the header. -1 for v1 and v2, where the body begins with it. */
  v0Type: number
}

/** The bytes are not a valid frame. The connection must be closed, because the next frame cannot be found. */
export class FrameError extends Error {}

const V0_DIALECT: Dialect = { version: 0, shortMsg: false }

/**
 * Splits a byte stream into frames. A frame within one chunk is not copied. `onFrame` gets a frame that is valid only
 * during the call. The bytes of an incomplete frame are kept, at most {@link MAX_FRAME_BYTES}. A frame's bytes are
 * never overwritten, so that a request can be sent again without a copy.
 */
export class FrameReader {
  readonly #onFrame: (frame: Frame) => void
  readonly #onHeaderOnly: (id: number) => void
  readonly #frame: Frame = {
    version: 1,
    messageType: 0,
    codec: 1,
    compressor: 0,
    id: 0,
    bytes: Buffer.alloc(0),
    headStart: 0,
    bodyStart: 0,
    bodyEnd: 0,
    v0Type: -1
  }
  #buffer: Buffer = Buffer.alloc(0)
  #bufferedBytes = 0
  /** Number of bytes needed before the incomplete frame is checked again. */
  #neededBytes = 0
  /**
   * To be set while a frame is handled: the following frames then wait for the next call of `push`, whose chunk may be
   * empty.
   */
  paused = false

  /**
   * @param onHeaderOnly gets the id of a response that consists only of a header. A Java RM whose phase-two handler
   * throws sends 16 bytes with old, plausible lengths, and the next frame follows immediately (seen in RM 2.6.0). No
   * body of any serializer or compressor begins with the magic bytes, so this is detected as soon as the next two bytes
   * have arrived.
   */
  constructor(onFrame: (frame: Frame) => void, onHeaderOnly: (id: number) => void) {
    this.#onFrame = onFrame
    this.#onHeaderOnly = onHeaderOnly
  }

  /** Number of bytes kept for an incomplete frame. */
  get bufferedBytes(): number {
    return this.#bufferedBytes
  }

  /** The id of a response whose header has arrived without any byte of its body; otherwise -1. */
  get headerOnly(): number {
    const b = this.#buffer
    const bare = this.#bufferedBytes === HEADER_BYTES && b[2] !== 0 && b[9] === MessageType.Response
    return bare ? b.readInt32BE(12) : -1
  }

  /** Adds a chunk. Throws FrameError if its bytes are not valid frames. */
  push(chunk: Buffer): void {
    let bytes = chunk
    let pos = 0
    let end = chunk.length
    if (this.#bufferedBytes > 0) {
      this.#keep(chunk, 0)
      if (this.#bufferedBytes < this.#neededBytes) return
      bytes = this.#buffer
      end = this.#bufferedBytes
    }
    this.#neededBytes = 0
    this.paused = false
    while (pos < end && !this.paused) {
      const next = this.#readFrame(bytes, pos, end)
      if (next < 0) break
      pos = next
    }
    if (bytes === chunk) {
      if (pos < end) this.#keep(chunk, pos)
    } else if (pos > 0) {
      // Move the rest to a new buffer. Otherwise one large frame would occupy its memory until the connection ends.
      this.#buffer = Buffer.alloc(0)
      this.#bufferedBytes = 0
      if (pos < end) this.#keep(bytes.subarray(0, end), pos)
    }
  }

  #keep(chunk: Buffer, from: number): void {
    const need = this.#bufferedBytes + chunk.length - from
    if (need > this.#buffer.length) {
      const bigger = Buffer.allocUnsafe(Math.max(need, Math.min(this.#buffer.length * 2, MAX_FRAME_BYTES), 256))
      this.#buffer.copy(bigger, 0, 0, this.#bufferedBytes)
      this.#buffer = bigger
    }
    chunk.copy(this.#buffer, this.#bufferedBytes, from)
    this.#bufferedBytes = need
  }

  /** Emits the frame at `pos` and returns where the next one begins, or -1 if the frame is incomplete. */
  #readFrame(b: Buffer, pos: number, end: number): number {
    const left = end - pos
    if (b[pos] !== MAGIC_BYTE || (left > 1 && b[pos + 1] !== MAGIC_BYTE))
      throw new FrameError('a frame must begin with 0xdada')
    if (left < 3) return -1
    return b[pos + 2] === 0 ? this.#readV0(b, pos, end) : this.#readV1(b, pos, end)
  }

  #readV1(b: Buffer, pos: number, end: number): number {
    if (end - pos < HEADER_BYTES) return -1
    const full = b.readInt32BE(pos + 3)
    const head = b.readInt16BE(pos + 7)
    if (full < HEADER_BYTES || head < HEADER_BYTES || head > full)
      throw new FrameError(`the lengths ${full} and ${head} are invalid`)
    if (full > MAX_FRAME_BYTES)
      throw new FrameError(`a frame of ${full} bytes is above the limit of ${MAX_FRAME_BYTES}`)
    const body = pos + head
    if (full >= head + 2 && end >= body + 2 && b.readUInt16BE(body) === MAGIC) {
      if (head !== HEADER_BYTES) throw new FrameError('a frame begins inside another')
      this.#onHeaderOnly(b.readInt32BE(pos + 12))
      return body
    }
    if (end - pos < full) return -1
    const f = this.#frame
    f.version = b[pos + 2] === 2 ? 2 : 1
    f.messageType = b[pos + 9]!
    f.codec = b[pos + 10]!
    f.compressor = b[pos + 11]!
    f.id = b.readInt32BE(pos + 12)
    f.bytes = b
    f.headStart = pos + HEADER_BYTES
    f.bodyStart = body
    f.bodyEnd = pos + full
    f.v0Type = -1
    this.#onFrame(f)
    return pos + full
  }

  /** v0 frames have no length field: a frame ends where its message ends. */
  #readV0(b: Buffer, pos: number, end: number): number {
    if (end - pos < V0_HEADER_BYTES) {
      if (end - pos >= 4) this.#v0Flags(b, pos)
      return -1
    }
    const flags = this.#v0Flags(b, pos)
    const f = this.#frame
    const heartbeat = (flags & V0_HEARTBEAT) !== 0
    f.version = 0
    f.codec = 1
    f.compressor = 0
    // Clients count up from 0, so no valid id exceeds a safe integer.
    f.id = Number(BigInt.asIntN(53, b.readBigInt64BE(pos + 6)))
    f.bytes = b
    f.headStart = f.bodyStart = pos + V0_HEADER_BYTES
    if (heartbeat) {
      f.messageType = (flags & V0_REQUEST) !== 0 ? MessageType.Ping : MessageType.Pong
      f.v0Type = -1
      f.bodyEnd = f.bodyStart
    } else {
      f.messageType =
        (flags & V0_REQUEST) === 0
          ? MessageType.Response
          : (flags & V0_ASYNC) !== 0
            ? MessageType.OneWay
            : MessageType.Request
      f.v0Type = b.readUInt16BE(pos + 4)
      f.bodyEnd = v0BodyEnd(b, f.bodyStart, end, f.v0Type)
      if (f.bodyEnd - pos > MAX_FRAME_BYTES)
        throw new FrameError(`a v0 frame is above the limit of ${MAX_FRAME_BYTES} bytes`)
      if (f.bodyEnd > end) {
        this.#neededBytes = f.bodyEnd - pos
        return -1
      }
    }
    this.#onFrame(f)
    return f.bodyEnd
  }

  #v0Flags(b: Buffer, pos: number): number {
    const flags = b.readUInt16BE(pos + 2)
    if ((flags & (V0_SEATA | V0_HEARTBEAT)) === 0) throw new FrameError('a v0 frame in a serializer other than Seata')
    return flags
  }
}

/** The end of a v0 body. If the result is greater than `end`, the body is incomplete and ends there or later. */
function v0BodyEnd(b: Buffer, start: number, end: number, type: number): number {
  const r = new Reader(b, start, end)
  try {
    readFields(schemaOf(type), r, V0_DIALECT)
    return r.pos
  } catch (error) {
    if (error === ShortInput.instance && ShortInput.instance.need > end) return ShortInput.instance.need
    if (isBadBody(error)) throw new FrameError(error.message)
    throw error
  }
}

/** The header fields of a frame. */
export interface Header {
  readonly version: 0 | 1 | 2
  readonly messageType: number
  readonly codec: number
  readonly compressor: number
  readonly id: number
  /** Written to the head map. Empty or undefined: the head map is empty. v0 has no head map. */
  readonly traceparent?: string
}

/** Appends a frame. `body` is a complete body that starts with its type code; it is empty for heartbeats. */
export function writeFrame(w: Writer, h: Header, body: Uint8Array): void {
  if (h.version === 0) return writeV0(w, h, body)
  const payload = body.length > 0 && h.compressor !== 0 ? compress(h.compressor, body) : body
  // Use no compression if this compressor can only unpack. For heartbeats the byte has no meaning and is returned
  // unchanged.
  const compressor = body.length === 0 || canCompress(h.compressor) ? h.compressor : 0
  writePackedFrame(w, compressor === h.compressor ? h : { ...h, compressor }, payload)
}

/** Appends a frame of v1 or v2 whose body is already compressed as the header says. */
export function writePackedFrame(w: Writer, h: Header, payload: Uint8Array): void {
  const start = w.pos
  w.u16(MAGIC)
  w.u8(h.version)
  w.i32(HEADER_BYTES + payload.length)
  w.u16(HEADER_BYTES)
  w.u8(h.messageType)
  w.u8(h.codec)
  w.u8(h.compressor)
  w.i32(h.id)
  if (h.traceparent) {
    writeHeadMap(w, new Map([['traceparent', h.traceparent]]))
    const head = w.pos - start
    w.setI32(start + 3, head + payload.length)
    w.setU16(start + 7, head)
  }
  w.raw(payload)
}

function writeV0(w: Writer, h: Header, body: Uint8Array): void {
  w.u16(MAGIC)
  w.u16(v0FlagsOf(h.messageType))
  if (body.length === 0) w.u16(0)
  else w.raw(body, 0, 2)
  w.i64(BigInt(h.id))
  if (body.length > 2) w.raw(body, 2)
}

function v0FlagsOf(messageType: number): number {
  switch (messageType) {
    case MessageType.Request:
      return V0_REQUEST | V0_SEATA
    case MessageType.OneWay:
      return V0_REQUEST | V0_ASYNC | V0_SEATA
    case MessageType.Ping:
      return V0_REQUEST | V0_ASYNC | V0_HEARTBEAT
    case MessageType.Pong:
      return V0_HEARTBEAT
    default:
      return V0_SEATA
  }
}
