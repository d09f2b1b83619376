// One end of a link: frames over a byte stream, with heartbeats. Frames sent in one turn of the event loop leave in one
// write.

import { Reader } from '../base/bytes.ts'
import { OWN_DIALECT } from '../base/fields.ts'
import { type ByteStream, type Clock, every } from '../base/runtime.ts'
import { type MessageOf, readFields, writeFields } from '../base/schema.ts'
import { WriteBuffer } from '../base/write-buffer.ts'
import { HEARTBEAT_MS, HELLO_MS, LINK_SILENT_MS } from './failover-times.ts'
import { Hello, type LinkFrame, linkFrames, MAX_LINK_FRAME_BYTES, Ping } from './link-frames.ts'
import { OLDEST_PROTOCOL, Protocol } from './protocol.ts'
import { TurnLimit } from './turn-limit.ts'

export interface LinkHandler {
  /** The frame is valid only during the call. */
  frame(frame: LinkFrame): void
  /**
   * Nothing has arrived for longer than a healthy process stays silent. Repeated with every heartbeat until something
   * arrives.
   */
  quiet?(): void
  /** Called once; no other call follows. */
  closed(reason: string): void
}

/**
 * Number of own heartbeats without any data from the other side after which the link counts as quiet. Counting is safer
 * than a clock: a process that was frozen itself has sent no heartbeats.
 */
const QUIET_HEARTBEATS = 3
/**
 * One in `every` heartbeats tells the time, even on a busy link. The other side keeps the last `kept` of these times.
 */
const TIME = { every: 7, kept: 3 }
/** The link is closed if more bytes than this wait for the other side to read them. */
const MAX_UNSENT_BYTES = 128 * 1024 * 1024

/** The reason of a link that the other side closed. */
export const CLOSED_BY_OTHER = 'the other side closed the link'

export class LinkConnection {
  readonly #stream: ByteStream
  readonly #handler: LinkHandler
  readonly #clock: Clock
  readonly #out: WriteBuffer
  #flushing = false
  /** When the next timer flushes (ms). */
  #flushAt = Number.POSITIVE_INFINITY
  readonly #flush = () => this.flush()
  /** Chunks of an incomplete frame. They are joined once, when the frame is complete. */
  #pieces: Buffer[] = []
  #bufferedBytes = 0
  /** Bytes needed before the next frame can be read: its length field, then the whole frame. */
  #neededBytes = 4
  readonly #turn: TurnLimit
  #closed = false
  #onRelease: ((rest: Buffer) => void) | null = null
  #heartbeats = 0
  #clockDifferences: number[] = []
  #helloReceived = false
  #sentSinceHeartbeat = false
  #heartbeatsWithoutData = 0
  #lastHeartbeatAt: number
  readonly #openedAt: number
  readonly #stopHeartbeats: () => void
  readonly #protocol: Protocol
  /** When data last arrived (`Clock.steady`, in ms). */
  receivedAt: number
  /** The newest protocol that the other side supports, known when its hello arrives: see `sendHello`. */
  supports = OLDEST_PROTOCOL

  constructor(stream: ByteStream, clock: Clock, handler: LinkHandler, protocol = new Protocol()) {
    this.#protocol = protocol
    this.#stream = stream
    this.#out = new WriteBuffer(stream)
    this.#handler = handler
    this.#clock = clock
    this.#turn = new TurnLimit(clock, () => this.#resume())
    this.#openedAt = this.receivedAt = this.#lastHeartbeatAt = clock.steady()
    stream.on('data', (chunk: Buffer) => this.#onData(chunk))
    stream.on('error', (error) => this.#ended(error.message))
    stream.on('close', () => this.#ended(CLOSED_BY_OTHER))
    this.#stopHeartbeats = every(clock, HEARTBEAT_MS, () => this.#heartbeat())
  }

  get closed(): boolean {
    return this.#closed
  }

  /** Time since data last arrived (ms). */
  get silence(): number {
    return this.#clock.steady() - this.receivedAt
  }

  /** Bytes that the other side has not accepted yet. */
  get unsent(): number {
    return this.#out.unsent
  }

  /**
   * By how much the other side's clock is ahead (ms); undefined if it has not told. A delay can only lower a reading.
   */
  get aheadMs(): number | undefined {
    return this.#clockDifferences.length < TIME.kept ? undefined : Math.max(...this.#clockDifferences)
  }

  /** Received frames are waiting for the next turn of the event loop. */
  get isBehind(): boolean {
    return this.#turn.isReached
  }

  get isQuiet(): boolean {
    return this.#heartbeatsWithoutData >= QUIET_HEARTBEATS
  }

  /**
   * Why the other side must get no more frames; null if it may. The link may have come up before this process knew the
   * protocol of the cluster, or before the protocol was confirmed.
   */
  get #refusal(): string | null {
    return this.#helloReceived ? this.#protocol.refusalOfOther(this.supports) : null
  }

  /**
   * A heartbeat goes first, because it tells which protocols this side supports. A hello cannot: the first release
   * takes all that follows its known fields for the challenge.
   */
  sendHello(hello: Omit<MessageOf<typeof Hello>, 'type'>): void {
    this.#ping()
    this.send({ type: Hello.code, ...hello })
  }

  #ping(at = 0): void {
    this.send({ type: Ping.code, sequence: 0, newest: this.#protocol.newest, at })
  }

  /** @param waitMs the frame is not urgent, and may wait this long for others to leave in the same write */
  send(frame: LinkFrame, waitMs = 0): void {
    // A refused link is closed by the next heartbeat, and not here, because the caller may be in the middle of a step.
    if (this.#closed || this.#refusal !== null) return
    const w = this.#out.writer
    const before = w.pos
    const start = w.room(4)
    try {
      w.u8(frame.type)
      writeFields(linkFrames.find(frame.type)!, w, frame, OWN_DIALECT)
    } catch (error) {
      // Half a frame would break all frames after it.
      w.pos = before
      throw error
    }
    w.setI32(start, w.pos - start - 4)
    this.#sentSinceHeartbeat = true
    if (this.#flushing) return
    if (waitMs === 0) {
      this.#flushing = true
      return this.#clock.defer(this.#flush)
    }
    const at = this.#clock.steady() + waitMs
    if (at >= this.#flushAt) return
    this.#flushAt = at
    this.#clock.timer(waitMs, this.#flushDelayed)
  }

  readonly #flushDelayed = () => {
    this.#flushAt = Number.POSITIVE_INFINITY
    this.flush()
  }

  flush(): void {
    this.#flushing = false
    if (this.#closed || this.#out.writer.pos === 0) return
    this.#out.flush()
    if (this.unsent > MAX_UNSENT_BYTES) this.close('the other side does not read')
  }

  #onData(chunk: Buffer): void {
    if (this.#closed) return
    this.#pieces.push(chunk)
    this.#bufferedBytes += chunk.length
    this.#read()
  }

  #read(isLast = false): void {
    this.receivedAt = this.#clock.steady()
    this.#heartbeatsWithoutData = 0
    if (this.#bufferedBytes < this.#neededBytes || (this.isBehind && !isLast)) return
    const bytes = this.#pieces.length === 1 ? this.#pieces[0]! : Buffer.concat(this.#pieces, this.#bufferedBytes)
    let pos = 0
    this.#neededBytes = 4
    while (!this.#closed && (!this.isBehind || isLast) && bytes.length - pos >= this.#neededBytes) {
      const length = bytes.readUInt32BE(pos)
      if (length === 0 || length > MAX_LINK_FRAME_BYTES) return this.close(`a frame of ${length} bytes came`)
      const end = pos + 4 + length
      if (end > bytes.length) this.#neededBytes = 4 + length
      else {
        this.#handleFrame(bytes, pos + 4, end)
        pos = end
        this.#turn.count()
      }
    }
    if (this.#onRelease) return this.#onRelease(Buffer.from(bytes.subarray(pos)))
    this.#bufferedBytes = bytes.length - pos
    this.#pieces = this.#bufferedBytes === 0 ? [] : [Buffer.from(bytes.subarray(pos))]
    if (this.isBehind && !this.#closed) this.#stream.pause()
  }

  #resume(): void {
    if (this.#closed) return
    this.#read()
    if (!this.isBehind) this.#stream.resume()
  }

  /** Handles the waiting frames before closing, because they may be the last ones of a process that stops. */
  #ended(reason: string): void {
    if (this.isBehind && !this.#closed) this.#read(true)
    this.close(reason)
  }

  #handleFrame(bytes: Buffer, start: number, end: number): void {
    const r = new Reader(bytes, start, end)
    const kind = r.u8()
    const frameSchema = linkFrames.find(kind)
    if (!frameSchema) return this.close(`a frame of kind ${kind} came`)
    // A bad frame closes this link; it must not end the process.
    let step = 'read'
    try {
      const frame = readFields(frameSchema, r, OWN_DIALECT) as LinkFrame
      step = 'handled'
      if (frame.type === Hello.code) this.#helloReceived = true
      if (frame.type === Ping.code) this.#onPing(frame)
      else this.#handler.frame(frame)
    } catch (error) {
      this.close(`a ${frameSchema.name} that cannot be ${step} came: ${(error as Error).message}`)
    }
  }

  #onPing({ newest, at }: MessageOf<typeof Ping>): void {
    this.supports = newest
    if (at > 0) this.#clockDifferences = [...this.#clockDifferences, at - this.#clock.now()].slice(-TIME.kept)
  }

  #heartbeat(): void {
    // Count heartbeats instead of comparing times: after a suspended process resumes, its timers run before it reads
    // the data that arrived meanwhile.
    if ((this.#heartbeatsWithoutData + 1) * HEARTBEAT_MS >= LINK_SILENT_MS)
      this.close(`nothing came for ${LINK_SILENT_MS} ms`)
    else if (!this.#helloReceived && this.#clock.steady() - this.#openedAt > HELLO_MS)
      this.close(`no hello came within ${HELLO_MS} ms`)
    else if (this.#refusal !== null) this.close(this.#refusal)
    else {
      // Any frame counts as a heartbeat, and heartbeats are not answered, because the other side sends its own. After a
      // pause of this process, send a ping at once to show that it is alive.
      const now = this.#clock.steady()
      if (++this.#heartbeats % TIME.every === 0) this.#ping(this.#clock.now())
      else if (!this.#sentSinceHeartbeat || now - this.#lastHeartbeatAt > 1.5 * HEARTBEAT_MS) this.#ping()
      this.#lastHeartbeatAt = now
      this.#sentSinceHeartbeat = false
      this.#heartbeatsWithoutData++
      if (this.isQuiet) this.#handler.quiet?.()
    }
  }

  /**
   * To be called while a frame is handled. This end ignores everything after that frame; `then` gets the bytes that
   * have already arrived.
   */
  release(then: (rest: Buffer) => void): void {
    this.flush()
    this.#closed = true
    this.#onRelease = then
    this.#stopHeartbeats()
  }

  /** Frames that were sent before are still written if possible. */
  close(reason: string): void {
    if (this.#closed) return
    this.flush()
    // The flush may have closed the link.
    if (this.#closed) return
    this.#closed = true
    this.#stopHeartbeats()
    this.#pieces = []
    this.#stream.destroy()
    this.#handler.closed(reason)
  }
}
