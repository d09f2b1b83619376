// One client connection: reads its frames, writes its answers, and knows who registered over it.

import { SlotMap } from '../../tc-core/base/collections.ts'
import type { Dialect } from '../../tc-core/base/fields.ts'
import { MAX_UNSENT_BYTES, MAX_UNSENT_BYTES_HARD } from '../../tc-core/base/limits.ts'
import { exactNow } from '../../tc-core/base/runtime.ts'
import { WriteBuffer } from '../../tc-core/base/write-buffer.ts'
import type { Client } from '../../tc-core/link/contract.ts'
import { type Frame, FrameReader, type Header, writeFrame } from '../../tc-core/wire/frame.ts'
import { Codec, MessageType } from '../../tc-core/wire/messages/codes.ts'
import { ResourceList } from '../../tc-core/wire/resource-list.ts'
import { fromSeata, newContext } from '../../tc-core/wire/serializers/serializer.ts'
import type { Traffic } from './metrics.ts'
import { followsOwnRollback, isLateRollback } from './misread-answers.ts'
import { PostponedInput, type ReadAhead } from './postponed-input.ts'
import { type ClientStream, type ClientTransport, TCP } from './transports/client-stream.ts'
import { WITHOUT_SILENCE, type Workarounds, workaroundsFor } from './workarounds.ts'

/** The listener, as a session sees it. */
export interface SessionOwner {
  now(): number
  /** Runs `then` after the input of this turn of the event loop has been read. */
  defer(then: () => void): void
  /**
   * Called with the first bytes of the connection. Returns true if they are not Seata's frames: then the owner deals
   * with them, and the session must not read them.
   */
  handOver(session: ClientSession, first: Buffer): boolean
  /** A complete frame; valid only during the call. */
  frame(session: ClientSession, frame: Frame): void
  /** A response arrived with a header but no body. Its call will get no other answer. */
  headerWithoutBody(session: ClientSession, id: number): void
  /** A frame could not be handled, because it is invalid (FrameError) or because of a fault of ours. */
  failed(session: ClientSession, error: unknown): void
  /** The number of bytes held of unfinished frames changed by `bytes`. */
  heldChanged(bytes: number): void
  /** Logs what the client cannot be told. Each kind has its own rate limit. */
  warn(session: ClientSession, kind: string, text: string): void
  closed(session: ClientSession): void
  timer(ms: number, then: () => void): void
  readonly maxInFlight: number
  readonly answerGoRollbacks?: boolean | undefined
  /** Requests of all sessions that wait for an answer. */
  waiting: number
  readonly readAhead: ReadAhead
  readonly traffic: Traffic
}

/** Bytes that are read from one connection before others get their turn: some hundred requests. */
const TURN_BYTES = 16 * 1024
/**
 * The same limit for the work that the input causes, in bytes. Compressed bodies count with their uncompressed size.
 */
const TURN_WORK = 256 * 1024
/** See `keepAlive` (ms). */
const KEEP_ALIVE_MS = 7_000
const NO_BYTES = Buffer.alloc(0)
/** A client with this many requests in flight gets a quarter of each turn. */
const MANY_IN_FLIGHT = 500
/** The pause between the last answers and a reset (ms), because a reset discards what is still on its way. */
const BEFORE_RESET_MS = 50
const OUT_BYTES_KEPT = 64 * 1024

export class ClientSession {
  readonly stream: ClientStream
  readonly ip: string
  readonly port: number
  /** When the connection was accepted (ms). */
  readonly connectedAt: number
  readonly #owner: SessionOwner
  readonly #reader: FrameReader
  readonly #out: WriteBuffer
  #flushing = false
  readonly #flush = () => this.flush()
  /** The socket is not read at the moment. */
  paused = false
  closed = false
  /** The stream has closed. The session closes too once its remaining input is read. */
  #isGone = false
  /** When the last bytes arrived or reading was resumed (ms). */
  receivedAt: number
  /** When the last bytes arrived, with fractions (ms); 0 before the first ones. */
  receivedAtExact = 0
  /** When a response header arrived without any of its body (ms); 0 if there is none. */
  headerOnlySince = 0
  /** Since when `keepAlive` has seen nothing leave (ms); null if something has left since its last call. */
  #silentSince: number | null = null
  #inFlight = 0
  #held = 0

  /** Null until the client registered. */
  client: Client | null = null
  isTm = false
  isRm = false
  /** See tc-core/wire/own-client.ts. */
  isOwnClient = false
  goodbye: 'none' | 'sent' | 'heard' = 'none'
  readonly resources = new ResourceList()
  /**
   * The length of the longest resource id among the branches that the client has registered. Tracked only if the size
   * of its calls is limited: see call-size.ts.
   */
  longestResourceBytes = 0
  /** Dialect and serializer of the registration. Calls to the client use the same. */
  dialect: Dialect = { version: 1, shortMsg: false }
  codec: number = Codec.Seata
  workarounds: Workarounds = workaroundsFor(0, this.dialect, false)
  /** How the client speaks protobuf, if it does. */
  readonly protobuf = newContext()
  /**
   * Answers are held back, to leave together with the end of the connection. A client that waits for an answer sends no
   * new request here.
   */
  #holdsAnswers = false
  /** Nothing more is read until the answers are released or the connection ends. */
  #readingStopped = false
  readonly #postponed: PostponedInput
  #work = 0
  /** Further input is read and dropped. */
  #ignoresInput = false
  /** Input is being read, so more requests may be answered at once. */
  #isReading = false
  /** Ids of phase-two calls that the client has not answered yet. */
  readonly calls = new SlotMap<number, true>()
  /** The number of the client's answers to calls of other processes that are on their way to the leaders. */
  strayAnswers = 0
  /** The client's unanswered begins that may be waiting for their turn under load control. */
  readonly queued = new Set<object>()

  constructor(stream: ClientStream, owner: SessionOwner) {
    this.stream = stream
    this.#out = new WriteBuffer(stream, OUT_BYTES_KEPT)
    this.#owner = owner
    this.#postponed = new PostponedInput(owner.readAhead)
    // For an IPv4 client on a dual-stack socket, show the same address as Java.
    this.ip = (stream.remoteAddress ?? '').replace(/^::ffff:/, '')
    this.port = stream.remotePort ?? 0
    this.connectedAt = this.receivedAt = owner.now()
    this.#reader = new FrameReader(
      (frame) => owner.frame(this, frame),
      (id) => owner.headerWithoutBody(this, id)
    )
    stream.on('data', (chunk: Buffer) => this.#onData(chunk))
    stream.on('drain', () => this.#adjustReading())
    stream.on('error', () => {})
    stream.on('close', () => this.#onClose())
  }

  #onClose(): void {
    const owner = this.#owner
    this.#isGone = true
    // The client's last rollbacks and answers may be among the input that was read ahead.
    if (this.#postponed.isWaiting && !this.closed && !this.#ignoresInput) return owner.defer(() => this.#onClose())
    this.closed = true
    // The client is gone, so its requests no longer wait.
    owner.waiting -= this.#inFlight
    this.#inFlight = 0
    this.#setHeld(0)
    this.#postponed.clear(owner.now())
    owner.closed(this)
  }

  get address(): string {
    return `${this.ip}:${this.port}`
  }

  /** Requests that wait for an answer. */
  get inFlight(): number {
    return this.#inFlight
  }

  /** Like `inFlight`, plus the requests that have long been waiting to be read. */
  get waiting(): number {
    return this.#inFlight + this.#postponed.requests
  }

  /** Input may be waiting that has not been looked at. */
  get isBehind(): boolean {
    return this.paused || this.#postponed.isWaiting
  }

  /** Adds requests that wait for an answer. */
  addRequests(count: number): void {
    this.#inFlight += count
    this.#owner.waiting += count
  }

  /** One of the waiting requests was answered. */
  answered(): void {
    if (this.closed) return
    this.#inFlight--
    this.#owner.waiting--
    // Sending an answer also adjusts reading, but not every answer is sent.
    if (this.paused) this.#adjustReading()
  }

  /** Bytes held of an unfinished frame. */
  get held(): number {
    return this.#held
  }

  #setHeld(bytes: number): void {
    const more = bytes - this.#held
    if (more === 0) return
    this.#held = bytes
    this.#owner.heldChanged(more)
  }

  /** Bytes that were sent and that the client has not read. */
  get unread(): number {
    return this.stream.writableLength
  }

  /** The client does not read what it is sent. */
  get stuck(): boolean {
    return this.unread > MAX_UNSENT_BYTES
  }

  get clientId(): string {
    return this.client?.clientId ?? ''
  }

  get transport(): ClientTransport {
    return this.stream.transport ?? TCP
  }

  /** To be called when the client has shown who it is. */
  speaks(dialect: Dialect, isTm: boolean): void {
    this.dialect = dialect
    this.stream.announced?.(this.client!.version)
    this.workarounds = {
      ...workaroundsFor(this.client!.version, dialect, isTm, this.isOwnClient),
      ...this.transport.workarounds
    }
    if (this.workarounds.needsSilence && this.#owner.answerGoRollbacks) Object.assign(this.workarounds, WITHOUT_SILENCE)
  }

  warn(kind: string, text: string): void {
    this.#owner.warn(this, kind, text)
  }

  /** The client can be asked to commit or roll back a branch. */
  get usable(): boolean {
    return !this.closed && !this.#isGone && !this.stuck
  }

  #onData(chunk: Buffer): void {
    if (this.closed) return
    this.#owner.traffic.bytesIn += chunk.length
    if (!this.#postponed.isWaiting) return this.#read(chunk)
    if (!this.#ignoresInput) this.#postponed.add(chunk)
    this.#adjustReading()
  }

  /** Large input is read over several turns of the event loop, so that other clients get theirs. */
  #read(chunk: Buffer): void {
    if (this.closed || this.#ignoresInput) return
    if (this.receivedAtExact === 0 && this.#owner.handOver(this, chunk)) return
    this.receivedAt = this.#owner.now()
    this.receivedAtExact = exactNow()
    const turn = this.#turnBytes
    const isMuch = !this.#postponed.isWaiting && chunk.length > turn
    if (isMuch) this.#postponed.add(chunk.subarray(turn))
    this.#work = 0
    const { traffic } = this.#owner
    const framesBefore = traffic.framesIn
    this.#push(isMuch ? chunk.subarray(0, turn) : chunk)
    if (this.closed || (this.#postponed.bytes === 0 && !this.#reader.paused)) this.#postponed.clear(this.receivedAt)
    else {
      this.#postponed.wait(
        this.receivedAt,
        (traffic.framesIn - framesBefore) / (isMuch ? turn : Math.max(turn, chunk.length))
      )
      this.#owner.defer(this.#readPostponed)
    }
    this.#adjustReading()
  }

  get #turnBytes(): number {
    // A large frame costs little until it is complete.
    if (this.#reader.bufferedBytes >= TURN_BYTES) return 4 * TURN_BYTES
    return Math.max(this.#inFlight < MANY_IN_FLIGHT ? TURN_BYTES : TURN_BYTES / 4, this.#postponed.turnBytes)
  }

  /**
   * The current input causes as much work as `bytes` would. Above a limit, the rest of it is read in a later turn of
   * the event loop.
   */
  addWork(bytes: number): void {
    this.#work += bytes
    if (this.#work > TURN_WORK) this.#reader.paused = true
  }

  readonly #readPostponed = () => {
    if (this.#postponed.isWaiting) this.#read(this.#postponed.take(this.#turnBytes))
  }

  /**
   * Handles input of a former turn of the event loop, unless the connection is closed. A fault of ours closes it, and
   * affects no other client.
   */
  handle(then: () => void): void {
    if (this.closed) return
    try {
      then()
    } catch (error) {
      this.#owner.failed(this, error)
    }
  }

  #push(chunk: Buffer): void {
    this.#isReading = true
    try {
      this.#reader.push(chunk)
    } catch (error) {
      return this.#owner.failed(this, error)
    } finally {
      this.#isReading = false
      this.#setHeld(this.#reader.bufferedBytes + (this.stream.heldBytes ?? 0))
    }
    this.headerOnlySince = this.#reader.headerOnly >= 0 ? this.receivedAt : 0
  }

  /** The id of the response whose header arrived without its body. */
  get headerOnly(): number {
    return this.#reader.headerOnly
  }

  /** Sends the response to a request. */
  answer(request: Omit<Header, 'messageType'>, body: Buffer, traceparent = ''): void {
    const told = this.unmistakable(body)
    if (!told) return
    const { version, codec, compressor, id } = request
    this.send({ version, messageType: MessageType.Response, codec, compressor, id, traceparent }, told)
  }

  /** The answer in a form that this client cannot take for a commit that did not happen. Null: it must get none. */
  unmistakable(answer: Buffer): Buffer | null {
    const { misreading, afterOwnRollback } = this.workarounds
    if (afterOwnRollback && followsOwnRollback(answer)) return afterOwnRollback(answer)
    if (!misreading?.misreads(answer)) return answer
    const told = misreading.instead(answer)
    const { clients, advice } = misreading
    const how = told ? 'an answer that raises a ClassCastException' : 'no answer'
    const effect = `It gets ${how}, because it would take the usual one for a success`
    if (isLateRollback(answer)) {
      const what = `a rollback of ${clients} may stand for work that has ended after its timeout`
      this.warn('rollback', `${what}. ${effect}${advice ? `. ${advice}` : ''}`)
    } else this.warn('commit', `a commit of ${clients} has failed or has an unknown outcome. ${effect}`)
    return told
  }

  /**
   * Appends a frame. `body` is in Seata's own serializer. All frames of one turn of the event loop leave in one write.
   * But a client that waits for nothing else gets its answer at once, and can send its next request while others are
   * still being answered.
   */
  send(header: Header, body: Buffer): void {
    if (this.closed || this.#isGone) return
    writeFrame(this.#out.writer, header, fromSeata(header.codec, body, this.protobuf))
    const isAnswer = header.messageType === MessageType.Response
    if (isAnswer && this.#holdsAnswers) return
    if (isAnswer && this.#inFlight === 0 && !this.#isReading) return this.flush()
    if (this.#flushing) return
    this.#flushing = true
    this.#owner.defer(this.#flush)
  }

  flush(): void {
    this.#flushing = false
    const bytes = this.#out.writer.pos
    if (this.closed || this.#isGone || bytes === 0) return
    this.#owner.traffic.bytesOut += bytes
    this.#silentSince = null
    this.#out.flush()
    if (this.unread > MAX_UNSENT_BYTES_HARD) this.destroy()
    else this.#adjustReading()
  }

  /**
   * The client owes an answer to a phase-two call. Reading resumes, because that answer may lie behind requests that
   * were not read yet.
   */
  addCall(call: number): void {
    this.calls.set(call, true)
    if (this.paused) this.#adjustReading()
  }

  /** The client was read beyond its limit because it owes answers, and keeps sending requests. */
  get overfull(): boolean {
    return this.#inFlight >= 2 * this.#owner.maxInFlight
  }

  /**
   * Backpressure: a client that does not read its answers, or has too many requests in flight, is not read. Other
   * clients are not affected. While the client owes answers to phase-two calls, the limit of requests does not apply: a
   * commit may wait for the very client that sent it.
   */
  #adjustReading(): void {
    const hold =
      !this.#ignoresInput &&
      (this.#postponed.isFull ||
        this.#reader.paused ||
        this.#readingStopped ||
        this.stuck ||
        (this.#inFlight >= this.#owner.maxInFlight && this.calls.size === 0))
    if (hold === this.paused) return
    this.paused = hold
    if (hold) return void this.stream.pause()
    this.receivedAt = this.#owner.now()
    this.stream.resume()
  }

  destroy(resets = this.workarounds.needsReset): void {
    this.closed = true
    const { stream } = this
    // A reset during a shutdown fails. Node.js then never closes the socket, and spins when the process should end.
    const canReset = !this.#isGone && !stream.writableEnded && !('encrypted' in stream)
    if (resets && canReset && stream.resetAndDestroy) stream.resetAndDestroy()
    else stream.destroy()
  }

  /** The connection will be closed as soon as all requests are answered. */
  get holdsAnswers(): boolean {
    return this.#holdsAnswers
  }

  /** Neither side waits for an answer of the other. */
  get idle(): boolean {
    return this.#inFlight === 0 && this.calls.size === 0
  }

  sayGoodbye(): void {
    if (this.goodbye !== 'none') return
    this.goodbye = 'sent'
    const { codec, dialect } = this
    this.send({ version: dialect.version, messageType: MessageType.Ping, codec, compressor: 0, id: 0 }, NO_BYTES)
  }

  /**
   * Java closes a connection on which it has read nothing for 15 s, but sends no ping as long as it sends requests. So
   * if all of these wait, it gets a pong unasked. To be called at least once a second.
   */
  keepAlive(now: number): void {
    this.#silentSince ??= now
    const isEnding = this.#holdsAnswers || this.#ignoresInput
    if (this.#inFlight === 0 || isEnding || now - this.#silentSince < KEEP_ALIVE_MS) return
    const { codec, dialect } = this
    this.send({ version: dialect.version, messageType: MessageType.Pong, codec, compressor: 0, id: -1 }, NO_BYTES)
  }

  /** Holds back answers, because the connection is about to end. */
  holdAnswers(): void {
    this.#holdsAnswers = true
  }

  /** Leaves new requests unread. If the connection ends they get no answer, otherwise they are read later. */
  stopReading(): void {
    this.#readingStopped = true
    this.#adjustReading()
  }

  /** The connection does not end yet: sends the held answers and reads again. */
  releaseAnswers(): void {
    this.#holdsAnswers = this.#readingStopped = false
    this.flush()
    this.#adjustReading()
  }

  /**
   * Sends what is left and closes. Input is still read, because the client's end of the stream is only seen behind it.
   */
  end(): void {
    if (this.#ignoresInput) return
    this.#ignoresInput = true
    this.flush()
    if (this.workarounds.needsReset) this.#owner.timer(BEFORE_RESET_MS, () => this.closed || this.destroy())
    else this.stream.end()
    this.#adjustReading()
  }
}
