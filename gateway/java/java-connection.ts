// One connection to a Java server. It registers an application with its resources, and carries the requests of all
// clients of that application.

import type { Address } from '../../tc-core/base/address.ts'
import { Reader, Writer } from '../../tc-core/base/bytes.ts'
import { every, type Runtime } from '../../tc-core/base/runtime.ts'
import type { AnyMessage, MessageOf } from '../../tc-core/base/schema.ts'
import type { Client } from '../../tc-core/link/contract.ts'
import type { Frame } from '../../tc-core/wire/frame.ts'
import { MessageType, serializerName } from '../../tc-core/wire/messages/codes.ts'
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
import { bodyOf, SERVER_DIALECT, Transport, type TransportLimits } from '../../tc-core/wire/transport.ts'

/**
 * The version that the gateway names. Servers only use it to choose the form of answers to merged requests, which are
 * never sent to them.
 */
const CLIENT_VERSION = '2.0.0'
/** JavaServer limits the unsent bytes, by refusing requests. */
const LIMITS: TransportLimits = { tickMs: 1_000, pingTicks: 5, silentTicks: 12, silentReason: 'it does not answer' }
const CONNECT_TICKS = 2
/** A registration without an answer for this long has failed. */
const REGISTER_TICKS = 5
/** Resource ids of one registration, in characters. Servers read frames of up to 8 MiB. */
const MAX_LIST_LENGTH = 1024 * 1024

/**
 * Who a connection is registered as. The server writes both names into every transaction that begins over the
 * connection.
 */
export type Identity = Pick<Client, 'applicationId' | 'transactionServiceGroup'>

/** A phase-two call of the server. */
export type JavaCall = MessageOf<typeof BranchCommit | typeof BranchRollback>

/** The answer to such a call. */
export type BranchResult = Omit<MessageOf<typeof BranchCommitResult>, 'type' | 'msg' | 'transactionExceptionCode'> &
  AnyMessage

export interface JavaConnectionOwner {
  readonly runtime: Runtime
  /**
   * A new request id. It must be unique for the server, which may send an answer over any connection of the same
   * application.
   */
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
  readonly #transport: Transport
  readonly #resources: Set<string>
  /** Registrations without an answer. */
  readonly #registrations = new Set<number>()
  readonly #protobuf = newContext()
  #isConnected = false
  #isRegistered = false
  #ticks = 0
  #registeredAt = 0

  constructor(address: Address, identity: Identity, resources: Iterable<string>, owner: JavaConnectionOwner) {
    this.identity = identity
    this.#owner = owner
    this.#resources = new Set(resources)
    const { runtime } = owner
    const stopTicking = every(runtime, LIMITS.tickMs, () => this.#tick())
    const stream = runtime.connect(address)
    this.#transport = new Transport(stream, LIMITS, {
      runtime,
      nextId: () => owner.nextId(),
      received: (frame) => this.#receive(frame),
      closed: (reason) => {
        stopTicking()
        owner.closed(this, reason.message)
      }
    })
    stream.on('connect', () => {
      this.#isConnected = true
      this.#register(this.#resources)
    })
  }

  /**
   * Requests do not wait for resources that are added later: a client that registers many of them would delay all
   * others.
   */
  get isReady(): boolean {
    return this.#isRegistered && !this.isClosed
  }

  get isClosed(): boolean {
    return this.#transport.isClosed
  }

  /** Bytes that the server has not read yet. */
  get unsent(): number {
    return this.#transport.unsent
  }

  get isAboutToWrite(): boolean {
    return this.#transport.isAboutToWrite
  }

  #tick(): void {
    const now = ++this.#ticks
    if (!this.#isConnected && now >= CONNECT_TICKS) this.close('it does not accept the connection')
    else if (this.#registrations.size > 0 && now - this.#registeredAt > REGISTER_TICKS)
      this.close('it does not answer the registration')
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

  /**
   * The server's threads do not keep the order of registrations and requests, so the connection is not ready until the
   * server has answered the first.
   */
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
    const { identified, version } = readBody(new Reader(body), SERVER_DIALECT) as MessageOf<typeof RegisterRMResult>
    if (!identified) return this.close(`it refuses the registration: ${version}`)
    this.serverVersion = parseVersion(version)
    this.#registrations.delete(id)
    if (this.#isRegistered || this.#registrations.size > 0) return
    this.#isRegistered = true
    this.#owner.ready(this)
  }

  #receive(frame: Frame): void {
    const { messageType, id, codec } = frame
    // Answers come in the serializer of the request, but calls in the one that the server is configured with.
    if (!isKnownCodec(codec))
      return this.close(`it uses the serializer ${serializerName(codec)}, but only seata and protobuf are supported`)
    const body = toSeata(codec, bodyOf(frame), this.#protobuf)
    // An unreadable body closes the connection, so that no request keeps waiting for an answer that was in it.
    if (messageType !== MessageType.Response) this.#called(id, body)
    else if (this.#registrations.has(id)) this.#registered(id, body)
    else this.#owner.answered(id, body)
  }

  #called(id: number, body: Buffer): void {
    const type = body.readUInt16BE(0)
    // Other calls, such as UndoLogDelete, are ignored. The gateway itself tells RMs to delete undo logs.
    if (type !== BranchCommit.code && type !== BranchRollback.code) return
    const call = readBody(new Reader(body), SERVER_DIALECT) as JavaCall
    this.calls.add(id)
    this.#owner.called(this, id, call)
  }

  /** Answers a call. Returns false if the connection is closed. */
  answer(id: number, message: BranchResult): boolean {
    this.calls.delete(id)
    this.#message(MessageType.Response, id, message)
    return !this.isClosed
  }

  #message(messageType: number, id: number, message: AnyMessage): void {
    const w = new Writer(256)
    writeBody(w, message, SERVER_DIALECT)
    this.send(messageType, id, w.written)
  }

  send(messageType: number, id: number, body: Buffer): void {
    this.#transport.send(messageType, id, body)
  }

  close(reason: string): void {
    this.#transport.close(new Error(reason))
  }
}
