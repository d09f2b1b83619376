// One end of a connection that speaks Seata's protocol over the simulated network: the base of the fake Java server and of its clients.
import { Reader, Writer } from '../../../tc-core/base/bytes.ts'
import type { ByteStream } from '../../../tc-core/base/runtime.ts'
import { FrameReader, writeFrame } from '../../../tc-core/wire/frame.ts'
import { readHeadMap } from '../../../tc-core/wire/head-map.ts'
import { Codec, MessageType } from '../../../tc-core/wire/messages/codes.ts'
import { readBody, writeBody } from '../../../tc-core/wire/messages/index.ts'

export type Message = { readonly type: number; readonly [field: string]: any }

const DIALECT = { version: 1, shortMsg: false } as const

export class Peer {
  readonly stream: ByteStream
  isClosed = false
  /** Sent in the head map of each frame, unless it is empty. */
  traceparent = ''
  /** The one in the last answer. */
  told = ''
  /** Handles a request of the other end. */
  onRequest: (message: Message, id: number) => void = () => {}
  onPing: () => void = () => this.send(MessageType.Pong, 0)
  readonly #waiting = new Map<number, (answer: Message) => void>()
  #id = 0

  constructor(stream: ByteStream) {
    this.stream = stream
    const reader = new FrameReader(
      ({ messageType, id, bytes, headStart, bodyStart, bodyEnd }) => {
        if (messageType === MessageType.Ping) return this.onPing()
        if (bodyStart === bodyEnd) return
        const message = readBody(new Reader(bytes, bodyStart, bodyEnd), DIALECT) as Message
        if (messageType !== MessageType.Response) return this.onRequest(message, id)
        this.told = readHeadMap(bytes, headStart, bodyStart).get('traceparent') ?? ''
        this.#waiting.get(id)?.(message)
        this.#waiting.delete(id)
      },
      () => {}
    )
    stream.on('data', (chunk) => reader.push(chunk))
    stream.on('close', () => {
      this.isClosed = true
    })
  }

  send(messageType: number, id: number, message?: Message, codec: number = Codec.Seata): void {
    const body = new Writer(256)
    if (message) writeBody(body, message, DIALECT)
    const out = new Writer(256)
    const { traceparent } = this
    writeFrame(out, { version: 1, messageType, codec, compressor: 0, id, traceparent }, body.written)
    this.stream.write(out.written)
  }

  answer(id: number, message: Message): void {
    this.send(MessageType.Response, id, message)
  }

  /** Sends a request, and resolves with the answer. */
  request(message: Message): Promise<Message> {
    const id = ++this.#id
    return new Promise((resolve) => {
      this.#waiting.set(id, resolve)
      this.send(MessageType.Request, id, message)
    })
  }
}
