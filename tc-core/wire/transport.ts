// The client's side of a connection to a Seata server: frames, pings, silence and closing. Its owner registers, and
// matches answers to requests.
import type { Dialect } from '../base/fields.ts'
import { type ByteStream, every, type Runtime } from '../base/runtime.ts'
import { WriteBuffer } from '../base/write-buffer.ts'
import { decompress } from './compression/compress.ts'
import { type Frame, FrameReader, MAX_FRAME_BYTES, writeFrame } from './frame.ts'
import { Codec, MessageType } from './messages/codes.ts'

/** Servers are always addressed in this form. */
export const SERVER_DIALECT: Dialect = { version: 1, shortMsg: false }
const NO_BODY = Buffer.alloc(0)

export interface TransportLimits {
  /** Time is counted in ticks, so that a pause of this process is not taken for a silence of the server. */
  readonly tickMs: number
  readonly pingTicks: number
  /** A server answers pings even if it is busy. After a longer silence it counts as gone. */
  readonly silentTicks: number
  /** The reason that is given when the connection is closed for silence. */
  readonly silentReason: string
  /** A server that leaves more bytes unread is given up. If this is not set, the owner has to watch `unsent`. */
  readonly maxUnsentBytes?: number
}

export interface TransportOwner {
  readonly runtime: Runtime
  /** A request id for a ping. */
  nextId(): number
  /** Any frame but a heartbeat; valid only during the call. If this throws, the connection is closed. */
  received(frame: Frame): void
  /** An answer has come without its body. */
  headerOnly?(id: number): void
  /** The server has sent a ping. */
  pinged?(id: number): void
  /** Whether an answer is due. A silent server is then pinged at once. */
  isWaiting?(): boolean
  /** Called at each tick while a ping has no answer. */
  unanswered?(ticks: number): void
  /** Called once. */
  closed(reason: Error): void
}

export class Transport {
  readonly #stream: ByteStream
  readonly #limits: TransportLimits
  readonly #owner: TransportOwner
  readonly #out: WriteBuffer
  readonly #stopTicking: () => void
  #ticks = 0
  #receivedAt = 0
  /** The tick of the first ping after which nothing has come. */
  #pingedAt: number | null = null
  #isFlushDue = false
  #isClosed = false

  constructor(stream: ByteStream, limits: TransportLimits, owner: TransportOwner) {
    this.#stream = stream
    this.#limits = limits
    this.#owner = owner
    this.#out = new WriteBuffer(stream)
    this.#stopTicking = every(owner.runtime, limits.tickMs, () => this.#tick())
    const frames = new FrameReader(
      (frame) => this.#receive(frame),
      (id) => owner.headerOnly?.(id)
    )
    stream.on('data', (chunk) => {
      this.#receivedAt = this.#ticks
      this.#pingedAt = null
      try {
        frames.push(chunk)
      } catch (error) {
        this.close(error as Error)
      }
    })
    stream.on('error', (error) => this.close(error))
    stream.on('close', () => this.close(new Error('the server closed the connection')))
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** For how many ticks a ping has had no answer. */
  get unansweredTicks(): number {
    return this.#ticks - (this.#pingedAt ?? this.#ticks)
  }

  /** Bytes that the server has not read yet. */
  get unsent(): number {
    return this.#out.unsent
  }

  /** Whether a write is due at the end of this turn, so that a further frame costs no system call. */
  get isAboutToWrite(): boolean {
    return this.#isFlushDue && this.#stream.writableLength === 0
  }

  /** All frames of one turn of the event loop leave in one write. */
  send(messageType: number, id: number, body: Buffer, traceparent = ''): void {
    if (this.#isClosed) return
    const { version } = SERVER_DIALECT
    writeFrame(this.#out.writer, { version, messageType, codec: Codec.Seata, compressor: 0, id, traceparent }, body)
    if (this.#isFlushDue) return
    this.#isFlushDue = true
    this.#owner.runtime.defer(this.#flush)
  }

  /** Writes the unsent frames, and closes the connection. */
  close(reason: Error): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#out.flush()
    this.#stream.destroy()
    this.#stopTicking()
    this.#owner.closed(reason)
  }

  readonly #flush = (): void => {
    this.#isFlushDue = false
    if (this.#isClosed) return
    const { maxUnsentBytes = Infinity } = this.#limits
    if (this.#stream.writableLength > maxUnsentBytes) this.close(new Error('the server does not read'))
    else this.#out.flush()
  }

  #receive(frame: Frame): void {
    if (this.#isClosed || frame.messageType === MessageType.Pong) return
    if (frame.messageType === MessageType.Ping) this.#owner.pinged?.(frame.id)
    else this.#owner.received(frame)
  }

  #tick(): void {
    const { pingTicks, silentTicks, silentReason } = this.#limits
    const now = ++this.#ticks
    if (now - this.#receivedAt > silentTicks) return this.close(new Error(silentReason))
    if (this.#pingedAt !== null) this.#owner.unanswered?.(this.unansweredTicks)
    const isLate = this.#pingedAt === null && now - this.#receivedAt > 1 && this.#owner.isWaiting?.()
    if (now % pingTicks !== 0 && !isLate) return
    this.#pingedAt ??= now
    this.send(MessageType.Ping, this.#owner.nextId(), NO_BODY)
  }
}

/** Valid as long as the frame. Throws if it cannot be decompressed. */
export function bodyOf({ compressor, bytes, bodyStart, bodyEnd }: Frame): Buffer {
  const body = bytes.subarray(bodyStart, bodyEnd)
  return compressor === 0 ? body : decompress(compressor, body, MAX_FRAME_BYTES)
}
