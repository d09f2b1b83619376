// Whether other processes can link to this node. A node with a wrong key, certificate or address, or behind a firewall,
// still reaches the store, and so could take fragments that nobody can use. Nodes that cannot link to each other
// compare their ranks through the store, and the lower one steps aside: it leads nothing and stops its heartbeat, so
// the others treat it as dead. The node with the highest rank never does.

import type { Logger } from '../../base/logger.ts'
import type { Clock } from '../../base/runtime.ts'
import { DIAL_MS, LINK_SILENT_MS, LINK_UP_MS } from '../../link/failover-times.ts'
import type { ClusterState } from '../metadata/cluster-state.ts'
import { isTransient } from '../metadata/transient.ts'
import type { Peer, Peers } from './peers.ts'
import { Seniority } from './seniority.ts'
import { type Standing, type StandingView, standingOf } from './standing.ts'
import type { StoreHeartbeat } from './store-heartbeat.ts'

const POLL_MS = 10

const UNREACHABLE =
  'other nodes are running, and this one cannot link to them: it leads nothing until it can. Check clusterKey, advertise, the certificates and firewalls'

/**
 * Compared in this order: linked gateways, linked nodes, and the start of the process (Unix ms, negated), so that the
 * newer process yields.
 */
type Rank = readonly number[]
/**
 * Among peers, seniority counts before the gateways, and leading before the start time. A rank has exactly three
 * numbers on the link, so these weights fold both criteria into them.
 */
const WEIGHTS = { seniority: 1e6, leading: 1e14 }
/**
 * The rank of a node that is still starting, and so has published none. Such a node counts as the older process, unless
 * this one has seen it restart.
 */
const unknownRank = (hasRestarted: boolean): Rank => [1, 0, hasRestarted ? Number.NEGATIVE_INFINITY : 0]

export interface ReachabilityOptions {
  readonly name: string
  readonly cluster: ClusterState
  readonly peers: Peers
  readonly heartbeats: StoreHeartbeat
  readonly clock: Clock
  readonly logger: Logger
  /** Advice that is appended to the message that the others have another key. */
  readonly keyAdvice?: string | undefined
  /** The number of gateways that have a link to this node. */
  gateways(): number
  /** Whether this node leads a fragment. */
  leads(): boolean
  /** Whether a member that has not found this node in its store yet has more records: see newcomers.ts. */
  lacksRecords(): boolean
  /** Another reason for this node to step aside; null if there is none. */
  objection(): string | null
}

/** The facts that only `look` updates. */
type Seen = Omit<StandingView, 'isRemoved' | 'awaitsMembers'>

export class Reachability {
  /** What this node may do, as of the last `look`. */
  leads: Standing['leads'] = 'keep'
  #seen: Seen = { hasOtherData: false, outranked: 'no', mayBeOutranked: false }
  readonly #options: ReachabilityOptions
  readonly #startedAt: number
  /** Null for a node with a lasting name. */
  readonly #seniority: Seniority | null
  /** The process of each node that this one has had lasting links with, in both directions. */
  readonly #linked = new Map<string, bigint>()
  /** Since when the current links are up (ms). At first a node may still be dialled at its previous address. */
  #linkedSince = new Map<Peer, number>()
  /** The nodes that outrank this one, and when that was seen first and last (ms). */
  readonly #superiors = new Map<string, { readonly first: number; readonly last: number }>()
  #refusal: string | null = null
  /** Why this node has stepped aside; null if it has not. */
  #reason: string | null = null

  constructor(options: ReachabilityOptions) {
    this.#options = options
    this.#startedAt = options.clock.now()
    this.#seniority = isTransient(options.name) ? new Seniority(options) : null
  }

  get view(): StandingView {
    const { name, cluster, lacksRecords } = this.#options
    return {
      ...this.#seen,
      isRemoved: isTransient(name) && !cluster.members.has(name),
      awaitsMembers: this.#seniority?.awaitsAnswers === true || lacksRecords()
    }
  }

  /** This peer has stepped aside for others that it has never reached. */
  get isOutsider(): boolean {
    return this.leads === 'release' && this.#seniority?.level(this.#options.clock.steady()) === -1
  }

  get trouble(): string | null {
    return this.#refusal ?? this.#reason
  }

  /**
   * For a new node, before it joins: false if the running nodes refuse its key. Several nodes with the same wrong key
   * would link to each other.
   */
  async isWelcome(): Promise<boolean> {
    const { peers, clock, logger } = this.#options
    const all = [...peers.all]
    const isUp = () => all.some((peer) => peer.isUp)
    const until = clock.steady() + LINK_UP_MS
    while (!isUp() && all.some((peer) => !peer.dead && !peer.refusesKey) && clock.steady() < until)
      await clock.sleep(POLL_MS)
    const refusing = isUp() ? undefined : all.find((peer) => peer.refusesKey)
    const refusal = refusing
      ? `node ${refusing.name} has another cluster key, so this node does not join${this.#options.keyAdvice ?? ''}`
      : null
    if (refusal !== null && this.#refusal === null) logger.error({ peer: refusing!.name }, refusal)
    this.#refusal = refusal
    return refusal === null
  }

  /** To be called before every decision about leads. */
  look(): void {
    const { peers, heartbeats, clock } = this.#options
    const now = clock.steady()
    for (const name of this.#linked.keys()) if (isTransient(name) && !peers.get(name)) this.#linked.delete(name)
    const gateways = this.#options.gateways()
    const linked = [...peers.all].filter((peer) => peer.isUp && peer.hasDialled)
    this.#linkedSince = new Map(linked.map((peer) => [peer, this.#linkedSince.get(peer) ?? now]))
    for (const [{ name, writer }, since] of this.#linkedSince)
      if (now - since >= DIAL_MS) this.#linked.set(name, writer)
    const rank = (heartbeats.rank = this.#rank(linked, now))
    // A peer always has its own gateway.
    const isIsolated = linked.length === 0 && gateways <= (this.#seniority ? 1 : 0)
    const rivals = [...peers.all].filter((peer) => !linked.includes(peer) && this.#isRival(peer, isIsolated))
    for (const name of this.#superiors.keys())
      if (!rivals.some((peer) => peer.name === name)) this.#superiors.delete(name)
    for (const { name } of rivals) this.#compare(name, rank, now)
    const times = [...this.#superiors.values()]
    const isLasting = times.some(({ first, last }) => last - first >= DIAL_MS)
    const objection = this.#options.objection()
    this.#seen = {
      hasOtherData: objection !== null,
      outranked: isLasting ? 'lastingly' : times.length > 0 ? 'briefly' : 'no',
      mayBeOutranked: isIsolated && gateways === 0 && rivals.some(({ name }) => heartbeats.state(name) === 'unknown')
    }
    this.leads = standingOf(this.view).leads
    this.#set(this.leads === 'release' ? (objection ?? UNREACHABLE) : null)
  }

  #rank(linked: readonly Peer[], now: number): Rank {
    const gateways = this.#options.gateways()
    const seniority = this.#seniority
    if (!seniority) return [gateways, linked.length, -this.#startedAt]
    const leads = this.#options.leads()
    seniority.observe(linked, leads || linked.some((peer) => peer.leads.size > 0))
    // Stepping aside for a peer that it was linked to shows only that the network is split.
    const superiors = this.leads === 'release' ? [...this.#superiors.keys()] : []
    if (superiors.length > 0 && !superiors.some((name) => this.#linked.has(name))) seniority.steppedAside(now)
    if (linked.some(({ name }) => this.#superiors.has(name))) seniority.reunited()
    return [
      WEIGHTS.seniority * seniority.level(now) + gateways,
      linked.length,
      WEIGHTS.leading * Number(leads) - this.#startedAt
    ]
  }

  /**
   * Whether ranks are compared with a member that has no link. Processes that were linked before are set up correctly,
   * so while the network is split they all go on, unless nothing at all reaches them.
   */
  #isRival({ name }: Peer, isIsolated: boolean): boolean {
    const { cluster, heartbeats } = this.#options
    if (cluster.members.get(name)?.role !== 'member') return false
    const linked = this.#linked.get(name)
    return isIsolated || linked === undefined || linked !== (heartbeats.writerOf(name) ?? linked)
  }

  #compare(name: string, rank: Rank, now: number): void {
    const { heartbeats } = this.#options
    const known = this.#superiors.get(name)
    if (heartbeats.state(name) === 'moving') {
      const theirs = heartbeats.rankOf(name) ?? unknownRank(this.#linked.has(name))
      const differs = rank.findIndex((own, i) => own !== theirs[i])
      const isLower = differs < 0 ? name < this.#options.name : rank[differs]! < theirs[differs]!
      if (isLower) this.#superiors.set(name, { first: known?.first ?? now, last: now })
      else this.#superiors.delete(name)
      return
    }
    // The superior node may only be paused, so wait longer after stepping aside. Without a gateway, this node could not
    // serve in its place anyway.
    const isOver =
      this.leads === 'release'
        ? this.#options.gateways() > 0 && heartbeats.unchangedFor(name) >= LINK_SILENT_MS
        : heartbeats.state(name) === 'still'
    if (isOver) this.#superiors.delete(name)
  }

  #set(reason: string | null): void {
    if (reason === this.#reason) return
    const { heartbeats, logger } = this.#options
    this.#reason = reason
    heartbeats.isMuted = reason !== null
    if (reason === UNREACHABLE)
      logger.error(
        { reason, advice: 'Check the clusterKey and the certificate of this node, and the firewalls.' },
        'this node cannot link to the others, and steps aside'
      )
    else if (reason !== null) logger.error({ reason }, 'this node has other data than its cluster, and steps aside')
    else logger.info({}, 'this node can be reached again')
  }
}
