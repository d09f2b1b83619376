// One Java server: the applications that the gateway registers there, the requests that wait for an answer, and whether
// the server can be reached.
import { type Address, formatAddress } from '../../tc-core/base/address.ts'
import { SlotMap } from '../../tc-core/base/collections.ts'
import { RateLimited } from '../../tc-core/base/logger.ts'
import { every, type Runtime } from '../../tc-core/base/runtime.ts'
import type { Client, LinkRequest } from '../../tc-core/link/contract.ts'
import { GATEWAY_CLIENT } from '../../tc-core/link/own-requests.ts'
import { MessageType } from '../../tc-core/wire/messages/codes.ts'
import { BranchRegister } from '../../tc-core/wire/messages/index.ts'
import { type AnyResult, readResult } from './java-answer.ts'
import { JavaApplication } from './java-application.ts'
import { type Identity, type JavaCall, JavaConnection, type JavaConnectionOwner } from './java-connection.ts'
import { typeOf } from './requests.ts'

/**
 * A server may send us answers for another gateway at the same address, so each gateway starts its request ids at a
 * random number below this.
 */
const MAX_ID = 0x3fff_ffff
/** Requests in flight to one server; more are parked. */
const MAX_REQUESTS = 100_000
/**
 * Maximum number of bytes that wait for the server to read them, over one connection. A request may take at most half
 * of what is left.
 */
const MAX_WAITING_BYTES = 32 * 1024 * 1024
/**
 * A request without an answer for this long counts as lost (ms). Servers drop requests when their threads are busy, and
 * clients wait 30 s.
 */
const REQUEST_TIMEOUT_MS = 60_000
const SWEEP_MS = 1_000
/** A server that answers nothing for this long may be frozen (ms). */
const SILENT_MS = 1_000
/** How long an application without clients stays registered (ms). Clients that reconnect need no new connection. */
const KEEP_MS = 10_000
/** Applications with their transaction groups: each one has at least one connection to the server. */
const MAX_APPLICATIONS = 1_000
const LIMIT_LOG_MS = 60_000
/**
 * An application with this many requests under way gets another connection. If all come over one, the threads of a Java
 * server wait for each other, and it needs up to a third more CPU time.
 */
const BUSY_REQUESTS = 8
const MAX_CONNECTIONS = 4
/**
 * Writes to sockets are the gateway's largest cost, so the requests of one turn share a connection. That ends when it
 * has this many more under way than another one, so that a stuck connection does not attract all requests.
 */
const SHARED_WRITE_REQUESTS = 32
/**
 * A busy application gets one more connection in this time (ms): a short burst does not need all, and the server may
 * have refused the last one.
 */
const CONNECT_MS = 1_000

export interface JavaServerOwner {
  readonly runtime: Runtime
  /** The server can be reached now, or no longer. */
  changed(server: JavaServer, reason: string): void
  /** The server can be reached, but not by this application. */
  refused(server: JavaServer, identity: Identity, reason: string): void
  /** The answer to a request; its body is valid only during the call. */
  answered(server: JavaServer, request: LinkRequest, result: AnyResult, body: Buffer): void
  /** The request was sent, and will get no answer. The server may have executed it. */
  lost(request: LinkRequest): void
  /** A phase-two call of the server. */
  called(server: JavaServer, connection: JavaConnection, id: number, call: JavaCall): void
}

interface Waiting {
  readonly request: LinkRequest
  readonly connection: JavaConnection
  readonly sentAt: number
}

interface Entry {
  readonly application: JavaApplication
  /**
   * Further connections of a busy application, registered without resources, so the server never calls an RM over them.
   * They stay open when it is no longer busy, because servers never free the memory of a closed connection. A lost one
   * is replaced when it is needed.
   */
  readonly more: Set<JavaConnection>
  /** When the application may get its next connection (ms). */
  moreAt: number
  /** The number of the application's connected clients. */
  clients: number
  stopTimer: () => void
}

const nothing = () => {}

export class JavaServer {
  readonly address: string
  readonly endpoint: Address
  readonly #owner: JavaServerOwner
  readonly #applications = new Map<string, Entry>()
  readonly #clients = new Map<Client, Entry>()
  /** Clients that are gone, or have another name now. Requests of them may still come. */
  readonly #gone = new WeakSet<Client>()
  readonly #handler: Omit<JavaConnectionOwner, 'ready' | 'closed'>
  readonly #gateway: JavaApplication
  readonly #requests = new SlotMap<number, Waiting>()
  readonly #stopSweeping: () => void
  readonly #limitLog = new RateLimited(LIMIT_LOG_MS)
  #lastId: number
  /** When the server last answered a request, or was sent one while no other was waiting (ms). */
  #answeredAt = 0
  #isClosed = false
  /** What the owner was told last; null if nothing. */
  #wasUp: boolean | null = null
  /** Why the server cannot be reached; empty if it can. */
  trouble = 'it has not answered yet'
  version = 0

  constructor(endpoint: Address, owner: JavaServerOwner) {
    this.address = formatAddress(endpoint)
    this.endpoint = endpoint
    this.#owner = owner
    this.#lastId = owner.runtime.below(MAX_ID)
    this.#handler = {
      runtime: owner.runtime,
      nextId: () => this.#nextId(),
      answered: (id, body) => this.#answered(id, body),
      called: (connection, id, call) => owner.called(this, connection, id, call)
    }
    // The gateway registers as an application of its own, whose connection shows whether the server can be reached.
    this.#gateway = this.#create(GATEWAY_CLIENT)
    this.#stopSweeping = every(owner.runtime, SWEEP_MS, () => this.#sweep())
  }

  get isUp(): boolean {
    return this.trouble === ''
  }

  /** Requests wait, and none has been answered for a while. */
  get isSilent(): boolean {
    return this.#requests.size > 0 && this.#owner.runtime.steady() - this.#answeredAt > SILENT_MS
  }

  #create({ applicationId, transactionServiceGroup }: Identity): JavaApplication {
    const identity = { applicationId, transactionServiceGroup }
    return new JavaApplication(this.endpoint, identity, {
      ...this.#handler,
      ready: (application) => this.#ready(application),
      lost: (application, connection, reason) => this.#lost(application, connection, reason),
      isUp: () => this.isUp,
      failed: ({ identity }, reason) => this.#owner.refused(this, identity, reason)
    })
  }

  #connectMore(entry: Entry): void {
    const { application, more } = entry
    const now = this.#owner.runtime.steady()
    if (more.size + 1 >= MAX_CONNECTIONS || now < entry.moreAt) return
    for (const one of more) if (one.isReady && one.waiting < BUSY_REQUESTS) return
    entry.moreAt = now + CONNECT_MS
    const connection = new JavaConnection(this.endpoint, application.identity, [], {
      ...this.#handler,
      ready: nothing,
      closed: () => {
        more.delete(connection)
        this.#endOver(connection)
      }
    })
    more.add(connection)
  }

  #nextId(): number {
    do this.#lastId = (this.#lastId % MAX_ID) + 1
    while (this.#requests.has(this.#lastId))
    return this.#lastId
  }

  /**
   * The application of a client, which is registered if necessary: the server stores both of its names in each
   * transaction. Undefined if there are too many.
   */
  #entryOf(client: Client): Entry | undefined {
    const known = this.#clients.get(client)
    if (known) return known
    const key = keyOf(client)
    let entry = this.#applications.get(key)
    if (!entry) {
      if (this.#applications.size >= MAX_APPLICATIONS) return this.#tooMany(client)
      const application = this.#create(client)
      this.#applications.set(key, (entry = { application, more: new Set(), moreAt: 0, clients: 0, stopTimer: nothing }))
    }
    if (!this.#gone.has(client)) {
      this.#clients.set(client, entry)
      entry.clients++
    }
    this.#closeUnused(key, entry)
    return entry
  }

  /** The connection for a request: the one with the least load. Null if there is none now. */
  #connectionFor(request: LinkRequest): JavaConnection | null {
    if (request.client === GATEWAY_CLIENT) return this.#gateway.connection
    const entry = this.#entryOf(request.client)
    if (!entry) return null
    const first = entry.application.connection
    // Without the first connection, the server does not know the resources, and could not call the RMs when a
    // transaction ends. A branch is always registered over that one, because in phase two the server first looks for
    // the registering connection among those with the resource.
    if (!first || typeOf(request) === BranchRegister.code) return first
    let best = first
    for (const one of entry.more) if (one.isReady && loadOf(one) < loadOf(best)) best = one
    if (first.waiting >= BUSY_REQUESTS) this.#connectMore(entry)
    return best
  }

  #tooMany(client: Client): undefined {
    const reason = `the gateway has registered ${MAX_APPLICATIONS} pairs of an application and a transaction group, the most possible`
    this.#limitLog.pass(this.#owner.runtime.steady(), () => this.#owner.refused(this, client, reason))
  }

  /** Closes an application that has no clients for some time. */
  #closeUnused(key: string, entry: Entry): void {
    entry.stopTimer()
    if (entry.clients > 0) return
    entry.stopTimer = this.#owner.runtime.timer(KEEP_MS, () => {
      this.#applications.delete(key)
      close(entry)
    })
  }

  rmServes(client: Client, resources: readonly string[]): void {
    this.#entryOf(client)?.application.serves(client, resources)
  }

  rmDrops(client: Client, resources: readonly string[]): void {
    this.#clients.get(client)?.application.drops(client, resources)
  }

  clientGone(client: Client): void {
    this.#gone.add(client)
    const entry = this.#clients.get(client)
    if (!entry) return
    this.#clients.delete(client)
    entry.application.clientGone(client)
    entry.clients--
    this.#closeUnused(keyOf(client), entry)
  }

  /** Returns false if the request cannot be sent now. */
  request(request: LinkRequest): boolean {
    const connection = this.isUp && this.#connectionFor(request)
    if (!connection) return false
    const isOwn = request.client === GATEWAY_CLIENT
    const { bytes, start, end } = request
    const isFull = this.#requests.size >= MAX_REQUESTS || 2 * (end - start) > MAX_WAITING_BYTES - connection.unsent
    if (isFull && !isOwn) return false
    request.keep()
    request.hop?.(this.address)
    const id = this.#nextId()
    const sentAt = this.#owner.runtime.steady()
    if (this.#requests.size === 0) this.#answeredAt = sentAt
    this.#requests.set(id, { request, connection, sentAt })
    connection.waiting++
    connection.send(MessageType.Request, id, bytes.subarray(start, end))
    return true
  }

  #ready(application: JavaApplication): void {
    if (application !== this.#gateway) return
    this.version = application.connection!.serverVersion
    this.#setTrouble('')
  }

  #setTrouble(trouble: string): void {
    this.trouble = trouble
    if (this.isUp === this.#wasUp) return
    this.#wasUp = this.isUp
    this.#owner.changed(this, trouble)
  }

  /**
   * An answer of the wrong type belongs to another gateway at the same address: a server sends answers here when that
   * gateway's connection is lost.
   */
  #answered(id: number, body: Buffer): void {
    const waiting = this.#requests.get(id)
    if (!waiting) return
    const result = readResult(body)
    if (result.type !== typeOf(waiting.request) + 1) return
    this.#requests.delete(id)
    waiting.connection.waiting--
    this.#answeredAt = this.#owner.runtime.steady()
    this.#owner.answered(this, waiting.request, result, body)
  }

  #lost(application: JavaApplication, connection: JavaConnection, reason: string): void {
    if (application === this.#gateway && !application.connection && !this.#isClosed) this.#setTrouble(reason)
    this.#endOver(connection)
  }

  #endOver(connection: JavaConnection): void {
    this.#end((waiting) => waiting.connection === connection)
  }

  #sweep(): void {
    const before = this.#owner.runtime.steady() - REQUEST_TIMEOUT_MS
    this.#end(({ sentAt }) => sentAt < before)
  }

  /** Another server leads now, so answers of this one no longer count. */
  giveUp(): void {
    this.#end(() => true)
  }

  /** Gives up the matching requests, which will get no answer. */
  #end(fits: (waiting: Waiting) => boolean): void {
    const ended = [...this.#requests].filter(([, waiting]) => fits(waiting))
    for (const [id, { connection }] of ended) {
      this.#requests.delete(id)
      connection.waiting--
    }
    for (const [, { request }] of ended) this.#owner.lost(request)
  }

  close(): void {
    this.#isClosed = true
    this.#stopSweeping()
    this.#gateway.close()
    for (const entry of this.#applications.values()) {
      entry.stopTimer()
      close(entry)
    }
  }
}

const loadOf = ({ waiting, isAboutToWrite }: JavaConnection): number =>
  waiting - (isAboutToWrite ? SHARED_WRITE_REQUESTS : 0)

function close({ application, more }: Entry): void {
  application.close()
  for (const connection of more) connection.close('the gateway no longer needs it')
}

function keyOf({ applicationId, transactionServiceGroup }: Client): string {
  return JSON.stringify([applicationId, transactionServiceGroup])
}
