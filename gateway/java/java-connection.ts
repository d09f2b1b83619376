// One connection to a Java server. It registers an application with its resources, and carries the requests of all clients of that application.

import type { Address } from '../../tc-core/base/address.ts'
import { Reader, Writer } from '../../tc-core/base/bytes.ts'
import type { Dialect } from '../../tc-core/base/fields.ts'
import { type ByteStream, every, type Runtime } from '../../tc-core/base/runtime.ts'
import type { AnyMessage, MessageOf } from '../../tc-core/base/schema.ts'
import { WriteBuffer } from '../../tc-core/base/write-buffer.ts'
import type { Client } from '../../tc-core/link/contract.ts'
import { decompress } from '../../tc-core/wire/compression/compress.ts'
import { type Frame, FrameReader, MAX_FRAME_BYTES, writeFrame } from '../../tc-core/wire/frame.ts'
import { Codec, MessageType, serializerName } from '../../tc-core/wire/messages/codes.ts'
import {
  BranchCommit,
  type BranchCommitResult,
  BranchRollback,
  RegisterRM,
  type RegisterRMResult,
  readBody,
  writeBody
} from '../../tc-core/wire/messages/index.ts'
import { parseVersion } from '../../tc-core/wire/messages/version.ts'
import { isKnownCodec, newContext, toSeata } from '../../tc-core/wire/serializers/serializer.ts'

/** Java servers are always addressed in this form, whatever the clients use. */
export const JAVA_DIALECT: Dialect = { version: 1, shortMsg: false }
/** The version that the gateway names. Servers only use it to choose the form of answers to merged requests, which are never sent to them. */
const CLIENT_VERSION = '2.0.0'
/** Time is counted in ticks, so that a pause of this process is not taken for a silence of the server (ms). */
const TICK_MS = 1_000
const CONNECT_TICKS = 2
/** A registration without an answer for this long has failed. */
const REGISTER_TICKS = 5
const PING_TICKS = 5
/** A server answers pings even if it is busy. After this silence it counts as gone. */
const SILENT_TICKS = 12
/** Resource ids of one registration, in characters. Servers read frames of up to 8 MiB. */
const MAX_LIST_LENGTH = 1024 * 1024
const NO_BODY = Buffer.alloc(0)

/** Who a connection is registered as. The server writes both names into every transaction that begins over the connection. */
export type Identity = Pick<Client, 'applicationId' | 'transactionServiceGroup'>

/** A phase-two call of the server. */
export type JavaCall = MessageOf<typeof BranchCommit | typeof BranchRollback>

/** The answer to such a call. */
export type BranchResult = Omit<MessageOf<typeof BranchCommitResult>, 'type' | 'msg' | 'transactionExceptionCode'> &
  AnyMessage

export interface JavaConnectionOwner {
  readonly runtime: Runtime
  /** A new request id. It must be unique for the server, which may send an answer over any connection of the same application. */
  nextId(): number
  /** The server has accepted the application with its resources, and requests can be sent. Called once. */
  ready(connection: JavaConnection): void
  /** The answer to a request; valid only during the call. Throws if it cannot be read. */
  answered(id: number, body: Buffer): void
  /** The server waits for an answer to this call. */
  called(connection: JavaConnection, id: number, call: JavaCall): void
  /** Called once. */
  closed(connection: JavaConnection, reason: string): void
}

export class JavaConnection {
  readonly identity: Identity
  /** The version of the server, known when the connection is ready. */
  serverVersion = 0
  /** Calls of the server that were not answered yet. */
  readonly calls = new Set<number>()
  /** Requests without an answer. The sender counts them. */
  waiting = 0
  readonly #owner: JavaConnectionOwner
  readonly #stream: ByteStream
  readonly #resources: Set<string>
  /** Registrations without an answer. */
  readonly #registrations = new Set<number>()
  readonly #stopTicking: () => void
  readonly #protobuf = newContext()
  readonly #out: WriteBuffer
  #flushing = false
  #isConnected = false
  #isRegistered = false
  #isClosed = false
  #ticks = 0
  #receivedAt = 0
  #registeredAt = 0

  constructor(address: Address, identity: Identity, resources: Iterable<string>, owner: JavaConnectionOwner) {
    this.identity = identity
    this.#owner = owner
    this.#resources = new Set(resources)
    const { runtime } = owner
    this.#stopTicking = every(runtime, TICK_MS, () => this.#tick())
    const reader = new FrameReader(
      (frame) => this.#frame(frame),
      () => {}
    )
    this.#stream = runtime.connect(address)
    this.#out = new WriteBuffer(this.#stream)
    this.#stream.on('connect', () => {
      this.#isConnected = true
      this.#receivedAt = this.#ticks
      this.#register(this.#resources)
    })
    this.#stream.on('data', (chunk) => {
      this.#receivedAt = this.#ticks
      try {
        reader.push(chunk)
      } catch (error) {
        this.close((error as Error).message)
      }
    })
    this.#stream.on('error', (error) => this.close(error.message))
    this.#stream.on('close', () => this.close('the server closed the connection'))
  }

  /** Requests do not wait for resources that are added later: a client that registers many of them would delay all others. */
  get isReady(): boolean {
    return this.#isRegistered && !this.#isClosed
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Bytes that the server has not read yet. */
  get unsent(): number {
    return this.#out.unsent
  }

  #tick(): void {
    const now = ++this.#ticks
    if (!this.#isConnected) return now < CONNECT_TICKS ? undefined : this.close('it does not accept the connection')
    if (this.#registrations.size > 0 && now - this.#registeredAt > REGISTER_TICKS)
      return this.close('it does not answer the registration')
    if (now - this.#receivedAt > SILENT_TICKS) return this.close('it does not answer')
    if (now % PING_TICKS === 0) this.send(MessageType.Ping, this.#owner.nextId(), NO_BODY)
  }

  /** Resources can only be added. To withdraw one, close the connection. */
  get resources(): ReadonlySet<string> {
    return this.#resources
  }

  add(resources: readonly string[]): void {
    const more = resources.filter((resource) => !this.#resources.has(resource))
    if (more.length === 0) return
    for (const resource of more) this.#resources.add(resource)
    if (this.#isConnected) this.#register(more)
  }

  /** The server's threads do not keep the order of registrations and requests, so the connection is not ready until the server has answered the first. */
  #register(resources: Iterable<string>): void {
    let list = ''
    for (const resource of resources) {
      if (list.length + resource.length > MAX_LIST_LENGTH) {
        this.#registerList(list)
        list = ''
      }
      list += list === '' ? resource : `,${resource}`
    }
    this.#registerList(list)
  }

  #registerList(resourceIds: string): void {
    const id = this.#owner.nextId()
    this.#registrations.add(id)
    this.#registeredAt = this.#ticks
    const message = { type: RegisterRM.code, version: CLIENT_VERSION, ...this.identity, extraData: '', resourceIds }
    this.#message(MessageType.Request, id, message)
  }

  #registered(id: number, body: Buffer): void {
    const { identified, version } = readBody(new Reader(body), JAVA_DIALECT) as MessageOf<typeof RegisterRMResult>
    if (!identified) return this.close(`it refuses the registration: ${version}`)
    this.serverVersion = parseVersion(version)
    this.#registrations.delete(id)
    if (this.#isRegistered || this.#registrations.size > 0) return
    this.#isRegistered = true
    this.#owner.ready(this)
  }

  #frame(frame: Frame): void {
    const { messageType, id, bytes, bodyStart, bodyEnd, compressor, codec } = frame
    if (this.#isClosed || messageType === MessageType.Ping || messageType === MessageType.Pong) return
    // Answers come in the serializer of the request, but calls in the one that the server is configured with.
    if (!isKnownCodec(codec))
      return this.close(`it uses the serializer ${serializerName(codec)}, but only seata and protobuf are supported`)
    const packed = bytes.subarray(bodyStart, bodyEnd)
    const unpacked = compressor === 0 ? packed : decompress(compressor, packed, MAX_FRAME_BYTES)
    const body = toSeata(codec, unpacked, this.#protobuf)
    // What cannot be read closes the connection, so that nobody waits for an answer that was in it.
    if (messageType !== MessageType.Response) this.#called(id, body)
    else if (this.#registrations.has(id)) this.#registered(id, body)
    else this.#owner.answered(id, body)
  }

  #called(id: number, body: Buffer): void {
    const type = body.readUInt16BE(0)
    // Undo logs are deleted by the gateway itself.
    if (type !== BranchCommit.code && type !== BranchRollback.code) return
    const call = readBody(new Reader(body), JAVA_DIALECT) as JavaCall
    this.calls.add(id)
    this.#owner.called(this, id, call)
  }

  /** Answers a call. Returns false if the connection is closed. */
  answer(id: number, message: BranchResult): boolean {
    this.calls.delete(id)
    this.#message(MessageType.Response, id, message)
    return !this.#isClosed
  }

  #message(messageType: number, id: number, message: AnyMessage): void {
    const w = new Writer(256)
    writeBody(w, message, JAVA_DIALECT)
    this.send(messageType, id, w.written)
  }

  /** All frames of one turn of the event loop leave in one write. */
  send(messageType: number, id: number, body: Buffer): void {
    if (this.#isClosed) return
    writeFrame(this.#out.writer, { version: 1, messageType, codec: Codec.Seata, compressor: 0, id }, body)
    if (this.#flushing) return
    this.#flushing = true
    this.#owner.runtime.defer(() => this.#flush())
  }

  #flush(): void {
    this.#flushing = false
    if (!this.#isClosed) this.#out.flush()
  }

  close(reason: string): void {
    if (this.#isClosed) return
    this.#flush()
    this.#isClosed = true
    this.#stopTicking()
    this.#stream.destroy()
    this.#owner.closed(this, reason)
  }
}
