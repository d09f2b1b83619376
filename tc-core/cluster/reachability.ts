// Whether other processes can link to this node. A node with a wrong key, certificate or address, or behind a firewall, still reaches the store, and so
// could take fragments that nobody can use. Such a node steps aside: it leads nothing and stops its heartbeat, so the others treat it as dead.
import type { Logger } from '../base/logger.ts'
import type { Clock } from '../base/runtime.ts'
import type { Peer, Peers } from './peers.ts'
import type { StoreHeartbeat } from './store-heartbeat.ts'

/** Time for a living node to dial this one (ms). It reads the cluster log every second, and dials twice a second. */
const DIAL_MS = 2_000
/** Time for the nodes of a cluster to answer one that wants to join (ms). */
const ANSWER_MS = 1_500
const POLL_MS = 10

const UNREACHABLE =
  'other nodes are running, and none has a link to this one: it leads nothing until one has. Check clusterKey, advertise, the certificates and firewalls'

export interface ReachabilityOptions {
  readonly peers: Peers
  readonly heartbeats: StoreHeartbeat
  readonly clock: Clock
  readonly logger: Logger
  hasGateway(): boolean
}

export class Reachability {
  /** This node has stepped aside. It stays so when the other nodes pause or die: it could not serve in their place. */
  isUnreachable = false
  /** Whether this node may claim a lead now. */
  mayLead = false
  readonly #options: ReachabilityOptions
  /** Since when a living node fails to link to this one (ms). */
  #missedSince: number | null = null
  #refusal: string | null = null

  constructor(options: ReachabilityOptions) {
    this.#options = options
  }

  get trouble(): string | null {
    return this.#refusal ?? (this.isUnreachable ? UNREACHABLE : null)
  }

  /** For a new node, before it joins: false if the running nodes refuse its key. Several nodes with the same wrong key would link to each other. */
  async isWelcome(): Promise<boolean> {
    const { peers, clock, logger } = this.#options
    const all = [...peers.all]
    const isUp = () => all.some((peer) => peer.isUp)
    const until = clock.steady() + ANSWER_MS
    while (!isUp() && all.some((peer) => !peer.dead && !peer.refusesKey) && clock.steady() < until)
      await clock.sleep(POLL_MS)
    const refusing = isUp() ? undefined : all.find((peer) => peer.refusesKey)
    const refusal = refusing ? `node ${refusing.name} has another cluster key, so this node does not join` : null
    if (refusal !== null && this.#refusal === null) logger.error({ peer: refusing!.name }, refusal)
    this.#refusal = refusal
    return refusal === null
  }

  /** To be called before every decision about leads. */
  look(): void {
    const { peers, heartbeats, clock, hasGateway } = this.#options
    const all = [...peers.all]
    // A gateway suffices if the nodes cannot reach each other at all. If this node reaches another one that cannot dial back, the fault is here.
    if (all.length === 0 || all.some((peer) => peer.hasDialled) || (hasGateway() && !all.some((peer) => peer.isUp))) {
      this.#missedSince = null
      this.mayLead = true
      return this.#set(false)
    }
    const isMissedBy = (peer: Peer) => heartbeats.state(peer.name) === 'moving' && (peer.isUp || !hasGateway())
    const isMissed = all.some(isMissedBy)
    if (isMissed && clock.steady() - (this.#missedSince ??= clock.steady()) >= DIAL_MS) this.#set(true)
    const isAlone = all.every((peer) => peer.dead || heartbeats.state(peer.name) === 'still')
    if (isAlone) this.#missedSince = null
    this.mayLead = !this.isUnreachable && !isMissed && (isAlone || hasGateway())
  }

  #set(isUnreachable: boolean): void {
    if (isUnreachable === this.isUnreachable) return
    const { heartbeats, logger } = this.#options
    this.isUnreachable = heartbeats.isMuted = isUnreachable
    if (isUnreachable) logger.error({}, UNREACHABLE)
    else logger.info({}, 'this node can be reached again')
  }
}
