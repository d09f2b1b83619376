// Collects bytes for a stream. Its memory is used again, but only when the stream has released it.
import { Writer } from './bytes.ts'
import type { ByteStream } from './runtime.ts'

const FIRST_BYTES = 1024

type Sink = Pick<ByteStream, 'write' | 'writableLength'>

export class WriteBuffer {
  /** A flush may replace this writer. */
  writer = new Writer(FIRST_BYTES)
  /**
   * The writer of the last write that was not done at once. Encrypted streams never write at once, so two writers take
   * turns.
   */
  #sent: Writer | null = null
  readonly #stream: Sink
  readonly #maxKept: number

  /** @param maxKept a writer that has grown beyond this many bytes is not used again */
  constructor(stream: Sink, maxKept = 256 * 1024) {
    this.#stream = stream
    this.#maxKept = maxKept
  }

  /** Bytes that the other side has not accepted yet. */
  get unsent(): number {
    return this.writer.pos + this.#stream.writableLength
  }

  flush(): void {
    const { writer } = this
    if (writer.pos === 0) return
    const released = this.#stream.writableLength === 0 ? this.#sent : null
    this.#stream.write(writer.written)
    const kept = writer.bytes.length > this.#maxKept ? null : writer
    const isHeld = this.#stream.writableLength > 0
    if (isHeld) this.#sent = kept
    this.writer = (isHeld ? released : kept) ?? new Writer(FIRST_BYTES)
    this.writer.pos = 0
  }
}
