// A client's connection over the simulated network. It encodes messages with the product's own tables. When the connection breaks, it connects to the
// next gateway, as Java clients do.
import { Reader, Writer } from '../../tc-core/base/bytes.ts'
import type { Dialect } from '../../tc-core/base/fields.ts'
import type { ByteStream } from '../../tc-core/base/runtime.ts'
import type { AnyMessage } from '../../tc-core/base/schema.ts'
import { type Frame, FrameReader, writeFrame } from '../../tc-core/wire/frame.ts'
import { Codec, MessageType } from '../../tc-core/wire/messages/codes.ts'
import { readBody, writeBody } from '../../tc-core/wire/messages/index.ts'
import type { Machine } from './machine.ts'
import type { End } from './network.ts'
import type { CallNumbers } from './planted.ts'

export type Message = { readonly type: number; readonly [field: string]: any }
/** Null: there was no answer. */
export type Then = (answer: Message | null) => void

interface Waiting {
  readonly answered: Then
}

const DIALECT: Dialect = { version: 1, shortMsg: false }
/** The shortest timeout of a Java client: that of an RM. */
const REQUEST_TIMEOUT_MS = 15_000
/** Maximum time to connect and register at a gateway (ms). After that the client tries the next one. */
const CONNECT_MS = 500
const REDIAL_MS = 40
const BEAT_MS = 4_000

export const GROUP = 'group'

export interface ConnectionOptions {
  readonly applicationId: string
  /** Default: 2.0.0. */
  readonly version?: string
  readonly resources: readonly string[]
  readonly gateways: readonly { readonly host: string; readonly port: number }[]
  /** Index of the first gateway to connect to. Default: random. */
  readonly turn?: number
  /** Handles a phase-two call. `answer` sends the branch status; an RM may also never answer. */
  called(message: Message, answer: (branchStatus: number, msg?: string) => void): void
  /** An injected bug: the receiver of an answer assigns it to its own call with the same number. */
  readonly numbers?: CallNumbers | undefined
  /** A request got no answer, although its connection stayed open. */
  unanswered(type: number, since: number): void
}

export class Connection {
  readonly #machine: Machine
  readonly #options: ConnectionOptions
  readonly #waiting = new Map<number, Waiting>()
  readonly #body = new Writer(512)
  readonly #out = new Writer(1024)
  #stream: ByteStream | null = null
  #ready = false
  #isClosed = false
  #id = 0
  dials = 0
  #turn: number
  /** Requests that wait for a connection. */
  #early: (() => void)[] = []

  constructor(machine: Machine, options: ConnectionOptions) {
    this.#machine = machine
    this.#options = options
    this.#turn = options.turn ?? machine.below(options.gateways.length)
    this.#dial()
    this.#beat()
  }

  get waiting(): number {
    return this.#waiting.size
  }

  #dial(): void {
    if (this.#isClosed) return
    const { gateways, applicationId, resources } = this.#options
    const stream = this.#machine.connect(gateways[this.#turn++ % gateways.length]!)
    this.#stream = stream
    this.dials++
    const reader = new FrameReader(
      (frame) => this.#frame(stream, frame),
      () => {}
    )
    const stop = this.#machine.timer(CONNECT_MS, () => stream.destroy())
    stream.on('connect', () => {
      const identity = {
        version: this.#options.version ?? '2.0.0',
        applicationId,
        transactionServiceGroup: GROUP,
        extraData: ''
      }
      this.#request({ type: 101, ...identity }, (answer) => {
        if (!answer) return
        if (answer.identified === false) return void stream.destroy()
        stop()
        this.#request({ type: 103, ...identity, resourceIds: resources.join(',') }, () => {})
        this.#ready = true
        for (const send of this.#early.splice(0)) send()
      })
    })
    stream.on('data', (chunk) => reader.push(chunk))
    stream.on('close', () => {
      stop()
      if (this.#stream !== stream) return
      this.#stream = null
      this.#ready = false
      const lost = [...this.#waiting.values()]
      this.#waiting.clear()
      this.#machine.timer(REDIAL_MS, () => this.#dial())
      for (const { answered } of lost) answered(null)
    })
  }

  /** Java clients send a heartbeat after 5 s without data. The gateway closes connections that are idle for longer. */
  #beat(): void {
    if (this.#isClosed) return
    this.#machine.timer(BEAT_MS, () => this.#beat())
    if (this.#ready) this.#send(MessageType.Ping, ++this.#id, new Uint8Array(0))
  }

  /** Closes the connection and connects to the next gateway. */
  reconnect(): void {
    this.#stream?.destroy()
  }

  /** Closes the connection for good. */
  close(): void {
    this.#isClosed = true
    this.#stream?.destroy()
  }

  request(message: Message, then: Then): void {
    if (this.#ready) return this.#request(message, then)
    if (this.#early.length > 50) return void this.#machine.timer(10, () => then(null))
    this.#early.push(() => this.#request(message, then))
  }

  #request(message: Message, then: Then): void {
    const id = ++this.#id
    const { time } = this.#machine
    const since = time.now
    const stop = this.#machine.timer(REQUEST_TIMEOUT_MS, () => {
      if (!this.#waiting.delete(id)) return
      this.#options.unanswered(message.type, since)
      then(null)
    })
    const done: Then = (answer) => {
      stop()
      then(answer)
    }
    this.#waiting.set(id, { answered: done })
    this.#send(MessageType.Request, id, this.#bodyOf(message))
  }

  #bodyOf(message: Message): Uint8Array {
    this.#body.pos = 0
    writeBody(this.#body, message as AnyMessage, DIALECT)
    return this.#body.written
  }

  #send(messageType: number, id: number, body: Uint8Array): void {
    this.#out.pos = 0
    writeFrame(this.#out, { version: 1, messageType, codec: Codec.Seata, compressor: 0, id }, body)
    this.#stream?.write(this.#out.written)
  }

  #frame(stream: ByteStream, frame: Frame): void {
    if (this.#stream !== stream || frame.bodyStart === frame.bodyEnd) return
    const message = readBody(new Reader(frame.bytes, frame.bodyStart, frame.bodyEnd), DIALECT) as Message
    const { id } = frame
    if (message.type === 3 || message.type === 5) {
      const { numbers } = this.#options
      const from = gatewayOf(stream)
      if (from) numbers?.called(from, id, message)
      return this.#options.called(message, (branchStatus, msg = '') => {
        const by = gatewayOf(this.#stream)
        const { type, xid, branchId } = (from && by && numbers?.taken(from, by, id)) ?? message
        const answer = { type: type + 1, resultCode: msg === '' ? 1 : 0, msg, xid, branchId, branchStatus }
        // Use the current connection, as Java clients do. It may lead to another gateway, or to a restarted one.
        if (this.#ready) this.#send(MessageType.Response, id, this.#bodyOf(answer))
      })
    }
    const waiting = this.#waiting.get(id)
    if (!waiting) return
    this.#waiting.delete(id)
    waiting.answered(message)
  }
}

/** The machine of the gateway at the other end. */
function gatewayOf(stream: ByteStream | null): Machine | undefined {
  return (stream as End | null)?.peer?.machine
}
