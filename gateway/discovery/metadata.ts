// What clients with `registry.type: raft` discover: lists the gateways, and lets clients wait for changes.
// Every gateway serves every transaction, so the leader's role only spreads the clients: each client has a leader of
// its own, and all gateways name the same one for it.

import { createHash } from 'node:crypto'
import { type Address, parseAddress } from '../../tc-core/base/address.ts'
import type { GatewayAddress } from '../../tc-core/link/contract.ts'
import { DEFAULT_GROUP } from './groups.ts'

/**
 * Watches that may wait for their full time. As many again wait for a second, because Java's client repeats its request
 * at once. More are not kept waiting.
 */
const MAX_WATCHES = 10_000
const FULL_MS = 1_000

export class Metadata {
  /** A client has asked for the gateways, or for changes. */
  wasAsked = false
  /** `host:port` that leads to some gateway even when all have moved; empty if there is none. */
  fixedAddress = ''
  /** The gateways that are listed in the answers to clients. */
  #gateways: readonly GatewayAddress[] = []
  #reported: readonly GatewayAddress[] = []
  /** The last reported list that had more than one gateway. */
  #lastWithOthers: readonly GatewayAddress[] = []
  #avoided: string | null = null
  #learners = 0
  /** Increases with every change. Based on Unix time (ms), so that it also increases across gateways and restarts. */
  #term = 0
  readonly #watches = new Set<() => void>()
  readonly #maxWatches: number
  #closed = false

  constructor(maxWatches = MAX_WATCHES) {
    this.#maxWatches = maxWatches
  }

  /** Sets the gateways, in any order, and the number of learners. */
  set(gateways: readonly GatewayAddress[], learners = 0): void {
    this.#reported = [...gateways].sort((a, b) => (a.name < b.name ? -1 : 1))
    if (gateways.length > 1) this.#lastWithOthers = this.#reported
    this.#learners = learners
    this.#changed()
  }

  /** While this gateway takes no clients, it names the others that it knows or knew last, if there are any. */
  avoid(ownName: string | null): void {
    if (ownName === this.#avoided) return
    this.#avoided = ownName
    this.#changed()
  }

  #changed(): void {
    const isAlone = this.#avoided !== null && this.#reported.length <= 1
    const others = (isAlone ? this.#lastWithOthers : this.#reported).filter(({ name }) => name !== this.#avoided)
    this.#gateways = others.length > 0 ? others : this.#reported
    this.#term = Math.max(this.#term + 1, Date.now())
    for (const answer of [...this.#watches]) answer()
  }

  get term(): number {
    return this.#term
  }

  /** How many clients wait. */
  get watches(): number {
    return this.#watches.size
  }

  /** Whether any gateway is known. */
  get open(): boolean {
    return this.#gateways.length > 0
  }

  /**
   * The answer has exactly the properties that every client version can read: Java rejects all of it if one is unknown.
   * Learners accept no clients, so each is listed with the addresses of the client's leader.
   * @param client the client's address
   * @param overSeataPort whether the client asked over a Seata port. It may reach no other, so it is told to ask there
   * again
   */
  cluster(group: string, client: string, overSeataPort = false): object {
    this.wasAsked = true
    const leader = leaderFor(client, this.#gateways)!
    const node = (gateway: GatewayAddress, role: string) => {
      const transaction = endpoint(gateway.transaction)
      const control = overSeataPort ? transaction : endpoint(gateway.control)
      // A client with `registry.preferredNetworks` uses only the external addresses, and fails if any node has none.
      const external = gateway.external?.split(',').map(externalEndpoint) ?? [
        { host: transaction.host, controlPort: control.port, transactionPort: transaction.port }
      ]
      return { control, transaction, group: group || DEFAULT_GROUP, role, metadata: { external } }
    }
    const nodes = this.#gateways.map((gateway) => node(gateway, gateway === leader ? 'LEADER' : 'FOLLOWER'))
    const learners = Array.from({ length: this.#learners }, () => node(leader, 'LEARNER'))
    // Java forgets its configured address, and asks only those in this list. Of entries with the same `transaction`, it
    // takes the last one's `control`, unless it reaches none of them.
    const fixed = this.fixedAddress ? [{ ...node(leader, 'LEARNER'), control: endpoint(this.fixedAddress) }] : []
    return { nodes: [...fixed, ...nodes, ...learners], storeMode: 'raft', term: this.#term }
  }

  /**
   * Calls `answer` once: with true as soon as the term is above `known`, or with false after `ms`. Returns a function
   * that cancels the watch.
   */
  watch(known: number, ms: number, answer: (changed: boolean) => void): () => void {
    this.wasAsked = true
    if ((this.#term > known && this.open) || this.#closed) {
      answer(true)
      return () => {}
    }
    const { size } = this.#watches
    if (size >= 2 * this.#maxWatches) {
      answer(false)
      return () => {}
    }
    const cancel = () => {
      clearTimeout(timer)
      this.#watches.delete(changed)
    }
    const end = (outcome: boolean) => {
      cancel()
      answer(outcome)
    }
    const changed = () => end(true)
    const timer = setTimeout(() => end(false), size < this.#maxWatches && this.open ? ms : Math.min(ms, FULL_MS))
    this.#watches.add(changed)
    return cancel
  }

  /** Answers all waiting clients, so that they ask another gateway. */
  close(): void {
    this.#closed = true
    for (const answer of [...this.#watches]) answer()
  }
}

/**
 * Rendezvous hashing: all gateways choose the same leader for a client, and when a gateway leaves, only its clients get
 * another one.
 */
function leaderFor(client: string, gateways: readonly GatewayAddress[]): GatewayAddress | undefined {
  const score = ({ name }: GatewayAddress) => createHash('md5').update(`${client} ${name}`).digest('hex')
  const scored = gateways.map((gateway) => ({ gateway, score: score(gateway) }))
  return scored.sort((a, b) => (a.score < b.score ? 1 : -1))[0]?.gateway
}

function endpoint(address: string): Address {
  return parseAddress(address) ?? { host: address, port: 0 }
}

/** @param address `host:httpPort:port` */
function externalEndpoint(address: string): { host: string; controlPort: number; transactionPort: number } {
  const colon = address.lastIndexOf(':')
  const { host, port } = endpoint(address.slice(0, colon))
  return { host, controlPort: port, transactionPort: Number(address.slice(colon + 1)) }
}
