// One end of a connection between a process that has a store and one that shares it: frames over a local socket. Frames
// written in one turn of the event loop leave in one write.
import type { Socket } from 'node:net'
import { Reader, type Writer } from '../../base/bytes.ts'
import { WriteBuffer } from '../../base/write-buffer.ts'
import { MAX_VALUE_BYTES, StorageError } from '../common/port.ts'

const LENGTH_BYTES = 4
/** Larger values are not copied into the other frames of their turn (bytes). */
const MAX_COPIED_BYTES = 32 * 1024
/** A frame must be able to hold a value with its key, or the keys of a large deletion. */
const MAX_FRAME_BYTES = MAX_VALUE_BYTES + 1024 * 1024

export interface ChannelHandler {
  /** The reader is valid only during the call. The bytes it reads stay valid. */
  frame(kind: number, id: number, body: Reader): void
  /** The other side has accepted everything that was sent. */
  drained(): void
  /** Called once; no other call follows. */
  closed(reason: string): void
}

export class Channel {
  readonly #socket: Socket
  readonly #handler: ChannelHandler
  readonly #reader = new Reader(Buffer.alloc(0))
  readonly #out: WriteBuffer
  /** End of the last complete frame in `#out`. */
  #end = 0
  #flushing = false
  readonly #flush = () => this.#writeOut()
  /**
   * The beginning of an incomplete frame, in a buffer of the size that is needed next: its length field, then the whole
   * frame.
   */
  #partial: Buffer | null = null
  #filled = 0
  #paused = false
  /** What had already arrived when the channel was paused. */
  #rest: Buffer | null = null
  #closed = false

  constructor(socket: Socket, handler: ChannelHandler) {
    this.#socket = socket
    this.#out = new WriteBuffer(socket)
    this.#handler = handler
    socket.on('data', (chunk: Buffer) => this.#receive(chunk))
    socket.on('drain', () => handler.drained())
    socket.on('error', (error) => this.close(error.message))
    socket.on('close', () => this.close('the other process closed the connection'))
  }

  /** Bytes that the other side has not accepted yet. */
  get unsent(): number {
    return this.#end + this.#socket.writableLength
  }

  /** Begins a frame. The caller writes its body and then calls `end`; without that call, the frame is dropped. */
  begin(kind: number, id: number): Writer {
    const w = this.#out.writer
    w.pos = this.#end
    w.room(LENGTH_BYTES)
    w.u8(kind)
    w.i32(id)
    return w
  }

  /**
   * Ends a frame and returns its length. `value` is its last part, and must not change until the other side has
   * answered.
   */
  end(value?: Uint8Array): number {
    const w = this.#out.writer
    const length = w.pos - this.#end - LENGTH_BYTES + (value?.length ?? 0)
    if (length > MAX_FRAME_BYTES) throw new StorageError(`a request of ${length} bytes is too large`)
    w.setI32(this.#end, length)
    const isLarge = value !== undefined && value.length > MAX_COPIED_BYTES
    if (value && !isLarge) w.raw(value)
    this.#end = w.pos
    if (isLarge) {
      this.#writeOut()
      if (!this.#closed) this.#socket.write(value)
    } else if (!this.#flushing) {
      this.#flushing = true
      setImmediate(this.#flush)
    }
    return length
  }

  #writeOut(): void {
    this.#flushing = false
    this.#out.writer.pos = this.#end
    this.#end = 0
    if (!this.#closed) this.#out.flush()
  }

  #receive(chunk: Buffer): void {
    try {
      this.#cut(chunk)
    } catch (error) {
      this.close(`a bad frame came: ${(error as Error).message}`)
    }
  }

  /** Cuts frames out of what has arrived. A frame within one chunk is not copied. */
  #cut(chunk: Buffer): void {
    let pos = 0
    while (pos < chunk.length && !this.#closed) {
      if (this.#paused) {
        this.#rest = chunk.subarray(pos)
        return
      }
      const end = this.#partial || chunk.length - pos < LENGTH_BYTES ? Infinity : pos + sizeAt(chunk, pos)
      if (end <= chunk.length) {
        this.#handle(chunk, pos, end)
        pos = end
      } else pos = this.#collect(chunk, pos)
    }
  }

  /** Adds bytes to the incomplete frame, and returns the position of the next byte. */
  #collect(chunk: Buffer, pos: number): number {
    this.#partial ??= Buffer.allocUnsafeSlow(LENGTH_BYTES)
    const copied = chunk.copy(this.#partial, this.#filled, pos)
    this.#filled += copied
    if (this.#filled === this.#partial.length) {
      const partial = this.#partial
      if (partial.length === LENGTH_BYTES) {
        this.#partial = Buffer.allocUnsafeSlow(sizeAt(partial, 0))
        partial.copy(this.#partial)
      } else {
        this.#partial = null
        this.#filled = 0
        this.#handle(partial, 0, partial.length)
      }
    }
    return pos + copied
  }

  #handle(bytes: Buffer, start: number, end: number): void {
    const r = this.#reader.reset(bytes, start + LENGTH_BYTES, end)
    this.#handler.frame(r.u8(), r.i32(), r)
  }

  /** Handles no more frames until `resume` is called. The other side can then send only what fits into the socket. */
  pause(): void {
    this.#paused = true
    this.#socket.pause()
  }

  resume(): void {
    this.#paused = false
    const rest = this.#rest
    this.#rest = null
    if (rest) this.#receive(rest)
    if (!this.#paused) this.#socket.resume()
  }

  close(reason: string): void {
    if (this.#closed) return
    this.#closed = true
    this.#rest = this.#partial = null
    this.#socket.destroy()
    this.#handler.closed(reason)
  }
}

/** The size of the frame that begins at `pos`, including its length field. */
function sizeAt(bytes: Buffer, pos: number): number {
  const length = bytes.readUInt32BE(pos)
  if (length === 0 || length > MAX_FRAME_BYTES) throw new Error(`its length is ${length}`)
  return LENGTH_BYTES + length
}
