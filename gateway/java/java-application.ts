// An application at one Java server. All its clients share one connection, because servers send answers to any
// connection of an application and address, and call any such connection in phase two.
import type { Address } from '../../tc-core/base/address.ts'
import type { Client } from '../../tc-core/link/contract.ts'
import { type Identity, JavaConnection, type JavaConnectionOwner } from './java-connection.ts'

/** After a lost connection, the next attempts begin after these pauses (ms). The last one is repeated. */
const PAUSES_MS = [0, 100, 200, 500, 1_000]
/** A connection that was ready for this long ends a series of attempts (ms). */
const STABLE_MS = 10_000
/**
 * A resource that no client serves any more is withdrawn after this time (ms), by a new connection without it: as long
 * as the server finds a connection with the resource, it does not ask other gateways.
 */
const WITHDRAW_MS = 1_000
/**
 * A connection is closed this long after it is no longer needed (ms), and later if something is still under way. If the
 * server had a call under way, it would wait 15 s for it, and other calls behind it.
 */
const RETIRE_MS = 3_000
const MAX_RETIRE_MS = 30_000

export interface JavaApplicationOwner extends Omit<JavaConnectionOwner, 'ready' | 'closed'> {
  /** The connection is ready for requests. */
  ready(application: JavaApplication): void
  /** Requests that were sent over this connection get no answer. */
  lost(application: JavaApplication, connection: JavaConnection, reason: string): void
  /**
   * Whether the server can be reached. If not, that the application cannot be connected says nothing about the
   * application.
   */
  isUp(): boolean
  /**
   * The application could not be connected several times while the server could be reached. Called once in a series of
   * attempts.
   */
  failed(application: JavaApplication, reason: string): void
}

export class JavaApplication {
  readonly identity: Identity
  readonly #address: Address
  readonly #owner: JavaApplicationOwner
  /** The resources that each client serves, and the number of clients that serve each resource. */
  readonly #clients = new Map<Client, Set<string>>()
  readonly #resources = new Map<string, number>()
  readonly #handler: JavaConnectionOwner
  #connection: JavaConnection
  /** Replaces the connection when it is ready. */
  #next: JavaConnection | null = null
  /** Connections that are no longer needed, and the timers that close them. */
  readonly #retiring = new Map<JavaConnection, () => void>()
  /** Connections that were lost since the last stable one. */
  #losses = 0
  /** How many of these losses happened while the server could be reached. */
  #refusals = 0
  #readyAt = 0
  #stopPause = () => {}
  #stopWithdrawing: (() => void) | null = null
  #isClosed = false

  constructor(address: Address, identity: Identity, owner: JavaApplicationOwner) {
    this.identity = identity
    this.#address = address
    this.#owner = owner
    this.#handler = {
      ...owner,
      ready: (connection) => this.#ready(connection),
      closed: (connection, reason) => this.#closed(connection, reason)
    }
    this.#connection = this.#connect()
  }

  #connect(): JavaConnection {
    return new JavaConnection(this.#address, this.identity, this.#resources.keys(), this.#handler)
  }

  /** The connection for requests; null if there is none now. */
  get connection(): JavaConnection | null {
    return this.#connection.isReady ? this.#connection : null
  }

  serves(client: Client, resources: readonly string[]): void {
    const served = this.#clients.getOrInsert(client, new Set())
    for (const resource of resources) {
      if (served.has(resource)) continue
      served.add(resource)
      this.#resources.set(resource, (this.#resources.get(resource) ?? 0) + 1)
    }
    this.#connection.add(resources)
    this.#next?.add(resources)
  }

  drops(client: Client, resources: Iterable<string>): void {
    const served = this.#clients.get(client)
    for (const resource of resources) {
      if (!served?.delete(resource)) continue
      const others = this.#resources.get(resource)! - 1
      if (others > 0) this.#resources.set(resource, others)
      else this.#resources.delete(resource)
    }
    this.#withdrawLater()
  }

  clientGone(client: Client): void {
    this.drops(client, [...(this.#clients.get(client) ?? [])])
    this.#clients.delete(client)
  }

  #withdrawLater(): void {
    if (this.#isClosed || this.#stopWithdrawing || !this.#servesTooMuch) return
    this.#stopWithdrawing = this.#owner.runtime.timer(WITHDRAW_MS, () => {
      this.#stopWithdrawing = null
      // After a loss, the connection is replaced anyway.
      if (this.#servesTooMuch && this.#next === null && !this.#connection.isClosed) this.#next = this.#connect()
    })
  }

  get #servesTooMuch(): boolean {
    for (const resource of this.#connection.resources) if (!this.#resources.has(resource)) return true
    return false
  }

  #ready(connection: JavaConnection): void {
    if (connection === this.#next) {
      this.#stopPause()
      this.#retire(this.#connection)
      this.#connection = connection
      this.#next = null
      this.#withdrawLater()
    }
    if (connection !== this.#connection) return
    this.#readyAt = this.#owner.runtime.steady()
    this.#owner.ready(this)
  }

  /** Closes a connection as soon as nothing is under way over it. */
  #retire(connection: JavaConnection): void {
    if (connection.isClosed) return
    const { runtime } = this.#owner
    const until = runtime.steady() + MAX_RETIRE_MS
    const wait = () =>
      runtime.timer(RETIRE_MS, () => {
        const isBusy = connection.calls.size > 0 || connection.waiting > 0
        if (isBusy && runtime.steady() < until) this.#retiring.set(connection, wait())
        else connection.close('no longer needed')
      })
    this.#retiring.set(connection, wait())
  }

  #closed(connection: JavaConnection, reason: string): void {
    this.#retiring.get(connection)?.()
    this.#retiring.delete(connection)
    if (connection === this.#next) {
      this.#next = null
      this.#withdrawLater()
    }
    this.#owner.lost(this, connection, reason)
    if (connection === this.#connection && !this.#isClosed) this.#reconnect(reason)
  }

  /**
   * The pauses only start over after a stable connection, because a server may accept each connection and close it at
   * once.
   */
  #reconnect(reason: string): void {
    const { runtime } = this.#owner
    if (this.#readyAt > 0 && runtime.steady() - this.#readyAt > STABLE_MS) this.#losses = this.#refusals = 0
    this.#readyAt = 0
    const pause = PAUSES_MS[Math.min(this.#losses++, PAUSES_MS.length - 1)]!
    if (this.#owner.isUp() && ++this.#refusals === PAUSES_MS.length) this.#owner.failed(this, reason)
    this.#stopPause = runtime.timer(pause, () => {
      this.#connection = this.#connect()
    })
  }

  close(): void {
    this.#isClosed = true
    this.#stopPause()
    this.#stopWithdrawing?.()
    for (const connection of [this.#connection, this.#next, ...this.#retiring.keys()])
      connection?.close('the gateway no longer needs it')
  }
}
