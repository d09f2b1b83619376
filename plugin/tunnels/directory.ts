// Keeps the peers' contacts (see protocol.ts) in the store, beside the cluster log.
import { parseAddress } from '../../tc-core/base/address.ts'
import type { Lane } from '../../tc-core/storage/common/port.ts'
import type { Contact } from './protocol.ts'
import { Route } from './route.ts'

/** How often a missing contact is looked for (ms): the read may have been stale. */
const REREAD_MS = 1_000
/** How often this peer's contact is rewritten (ms). Other peers delete it if they take this peer for dead. */
const REWRITE_MS = 30_000

export interface DirectoryOptions {
  readonly lane: Lane
  readonly cluster: string
  readonly name: string
  /** This peer's contact; null if other peers should connect directly to its node's ports. */
  readonly contact: Contact | null
  /** The names of all peers in the cluster log. */
  peers(): readonly string[]
  version(): number
}

export class Directory {
  readonly #options: DirectoryOptions
  /** The route to each peer, by name; null for a peer without a contact. */
  readonly #routes = new Map<string, Route | null>()
  #reading: Promise<void> | null = null
  #readAt = 0
  #written = { at: 0, version: -1 }

  constructor(options: DirectoryOptions) {
    this.#options = options
  }

  #key(name: string): string {
    return `{${this.#options.cluster}:contact}:${name}`
  }

  known(name: string): Route | null {
    return this.#routes.get(name) ?? null
  }

  /**
   * Finds the route to a peer. Only the first call for that peer waits for the store, so that links can come up again
   * while the store is down.
   */
  async find(name: string): Promise<Route | null> {
    // A read that is under way may not include this peer.
    if (!this.#routes.has(name)) await this.#reading
    if (!this.#routes.has(name)) await this.#read()
    else if (!this.known(name) && performance.now() - this.#readAt >= REREAD_MS) void this.#read()
    return this.known(name)
  }

  #read(): Promise<void> {
    return (this.#reading ??= this.#readMissing().finally(() => (this.#reading = null)))
  }

  async #readMissing(): Promise<void> {
    const { lane, peers, name: own } = this.#options
    const names = peers().filter((name) => name !== own && !this.known(name))
    const values = await lane.getMany(names.map((name) => this.#key(name))).catch(() => [])
    for (const [i, name] of names.entries()) this.#routes.set(name, routeIn(values[i]))
    this.#readAt = performance.now()
  }

  /**
   * Writes this peer's contact if that is due, and deletes the contacts of peers that have left. A later call retries.
   */
  async maintain(): Promise<void> {
    const { lane, name, contact, peers, version } = this.#options
    const now = { at: performance.now(), version: version() }
    const present = new Set(peers())
    const gone = [...this.#routes.keys()].filter((other) => !present.has(other))
    try {
      if (contact && (now.version !== this.#written.version || now.at - this.#written.at >= REWRITE_MS)) {
        await lane.set(this.#key(name), Buffer.from(JSON.stringify(contact)))
        this.#written = now
      }
      if (gone.length > 0) await lane.delete(gone.map((other) => this.#key(other)))
      for (const other of gone) this.#routes.delete(other)
    } catch {
      // The node reports failures of the store.
    }
  }

  async leave(): Promise<void> {
    await this.#options.lane.delete([this.#key(this.#options.name)]).catch(() => {})
  }
}

function routeIn(value: Buffer | null | undefined): Route | null {
  try {
    const { token, addresses } = JSON.parse(String(value)) as Contact
    const isValid = typeof token === 'string' && addresses.length > 0 && addresses.every(parseAddress)
    return isValid ? new Route({ token, addresses }) : null
  } catch {
    return null
  }
}
