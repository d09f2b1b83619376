// The replicas of one node: decides which fragments it follows, when it claims a lead, and when it transfers one.

import { errorText } from '../../base/errors.ts'
import type { Logger } from '../../base/logger.ts'
import type { Clock } from '../../base/runtime.ts'
import type { LinkRequest } from '../../link/contract.ts'
import {
  CLAIM_MS,
  MEET_MS,
  PEER_SILENT_MS,
  RESERVATION_MS,
  SLOW_WRITE_MS,
  TROUBLE_MS
} from '../../link/failover-times.ts'
import * as f from '../../link/link-frames.ts'
import type { FragmentHealth } from '../../replica/common/fragment-health.ts'
import type { Replica } from '../../replica/replica.ts'
import { lacks } from '../../replication/log-end.ts'
import { memory } from '../../telemetry/memory.ts'
import type { Peer } from '../neighbors/peers.ts'
import type { Reachability } from '../neighbors/reachability.ts'
import type { Stores } from '../stores/stores.ts'
import { type ElectionView, inDoubt, shouldLead } from './election.ts'
import { Holders, type HoldersOptions } from './holders.ts'
import { ReplicaStatus } from './replica-status.ts'
import type { StorePaths } from './store-paths.ts'

export interface ReplicasOptions extends Omit<HoldersOptions, 'own'> {
  readonly clock: Clock
  readonly reachability: Reachability
  readonly stores: Stores
  readonly paths: StorePaths
  readonly logger: Logger
  create(fragment: number): Replica
}

/** How often a follower without news reads the log, and a leader checks whether it still leads (ms). */
const POLL_MS = 1_000
/** Time for the store to confirm what is in flight when a lead is transferred (ms). */
const TRANSFER_MS = 1_000
/**
 * The preferred leader must be connected and caught up for this long before it gets a fragment back (ms), so that a
 * flapping node moves nothing.
 */
const SETTLED_MS = 500
/**
 * Time between two fragments that a node gets back (ms): a new process is slow at first, and this way only one
 * fragment's clients wait for it.
 */
const RETURN_GAP_MS = 150
/** For how long another node must be known to write much more quickly before it gets the lead (ms). */
const GIVE_WAY_MS = 2_000

export class Replicas {
  readonly holders: Holders
  readonly #options: ReplicasOptions
  readonly #replicas = new Map<number, ReplicaStatus>()
  #reading: Promise<unknown> = Promise.resolve()
  #stopping = false
  #startedAt: number | null = null

  constructor(options: ReplicasOptions) {
    this.#options = options
    this.holders = new Holders({ ...options, own: (fragment) => this.get(fragment) })
  }

  /**
   * Follows the fragments that were newly placed on this node. `decide` removes those that are no longer placed here.
   */
  placementChanged(): void {
    const { cluster, name, clock, stores, create } = this.#options
    for (let fragment = 0; fragment < cluster.total && !this.#stopping; fragment++) {
      if (!cluster.nodesOf(fragment).includes(name) || this.#replicas.has(fragment)) continue
      const replica = create(fragment)
      this.#replicas.set(fragment, new ReplicaStatus(replica, clock.steady()))
      const down = stores.whenDown(cluster.stores.of(fragment))
      this.#reading = Promise.all([this.#reading, down ? Promise.race([replica.follow(), down]) : replica.follow()])
    }
  }

  /** Resolves when every current replica has read its log, except in further stores that are down. */
  get read(): Promise<unknown> {
    return this.#reading
  }

  /** Gives up a replica that is placed elsewhere now, but not before the others have caught up. */
  async #leave(fragment: number, status: ReplicaStatus): Promise<void> {
    const { cluster } = this.#options
    const isRemoved = fragment >= cluster.total
    const { role } = status.replica
    if (role === 'leader' && !isRemoved) {
      status.ledIn = status.replica.term
      if (this.#isOutdated(fragment, status)) return
      // Keep the lead until another node has caught up.
      const target = cluster
        .candidatesOf(fragment)
        .find((node) => this.holders.hasCaughtUp(node, fragment, status.replica))
      if (target !== undefined) await this.#transferLead(fragment, status, target)
      return
    }
    if (!isRemoved && !this.#isNoLongerNeeded(fragment, status)) {
      if (role === 'follower') this.#decideFollower(fragment, status)
      return
    }
    this.#replicas.delete(fragment)
    await status.replica.stop(0)
  }

  /** Whether the nodes of a fragment have caught up for a while, except those that have died. */
  #isNoLongerNeeded(fragment: number, status: ReplicaStatus): boolean {
    const now = this.#options.clock.steady()
    if (!this.holders.isHeldElsewhere(fragment)) status.freeSince = 0
    else status.freeSince ||= now
    // Wait a while, because a node that was paused may announce its old position, and then have to read the log again.
    return status.freeSince > 0 && now - status.freeSince >= SETTLED_MS
  }

  request(request: LinkRequest): void {
    const replica = this.#replicas.get(request.fragment)?.replica
    if (replica) replica.request(request)
    else request.refuse('unavailable')
  }

  resources(resourceIds: readonly string[]): void {
    for (const { replica } of this.#replicas.values()) replica.resources(resourceIds)
  }

  get(fragment: number): Replica | undefined {
    return this.#replicas.get(fragment)?.replica
  }

  /**
   * The fragments that this node leads and serves. `withDraining` adds those that it is transferring: other nodes must
   * not claim them, but requests have to wait for the next leader.
   */
  ledFragments(withDraining = false): f.FragmentMark[] {
    const now = this.#options.clock.steady()
    const list: f.FragmentMark[] = []
    for (const [fragment, status] of this.#replicas) {
      const { replica } = status
      if (replica.role !== 'leader' || (replica.draining && !withDraining) || status.isFailing(now)) continue
      list.push({ fragment, mark: replica.term })
    }
    return list
  }

  /** The stores that do not answer this node. The node would soon lose any lead that it takes there. */
  get unready(): number[] {
    const { cluster, stores } = this.#options
    const troubled = [...this.#replicas].flatMap(([fragment, { troubledSince, replica }]) =>
      troubledSince > 0 || replica.missesRecords ? cluster.stores.of(fragment) : []
    )
    const all = Array.from({ length: stores.count }, (_, store) => store)
    return all.filter((store) => troubled.includes(store) || stores.silence(store) >= TROUBLE_MS)
  }

  /**
   * Whether some store answers this node, and it has not stepped aside. A node that is stopping stays ready, so that
   * others wait for its transfer.
   */
  get #ready(): boolean {
    const { stores, reachability } = this.#options
    return this.unready.length < stores.count && reachability.leads !== 'release'
  }

  /** How far this node has read the fragments that it follows, and written those that it leads. */
  followsFrame(): f.LinkFrame {
    const list: f.FragmentMark[] = []
    const reached: f.FragmentEnd[] = []
    for (const [fragment, { replica }] of this.#replicas) {
      // Every replica reports this, whatever its role: the store may have lost records, and a node that starts must
      // hear of them.
      const { index, term } = replica.reached
      reached.push({ fragment, index, term })
      // Nothing is transferred to a node that is stopping.
      if (this.#stopping || replica.role === 'starting' || replica.role === 'stopped') continue
      list.push({ fragment, mark: replica.index })
    }
    return { type: f.Follows.code, ready: this.#ready, list, reached, fullMemory: memory.full }
  }

  /** A record from a leader has arrived. */
  appended(fragment: number, bytes: Buffer): void {
    const status = this.#replicas.get(fragment)
    if (!status) return
    // If the record does not fit, earlier ones are missing. They are read at the next decision.
    status.readAt = status.replica.appended(bytes) ? this.#options.clock.steady() : 0
  }

  /** The leader has stopped and transferred the lead to the node `to`. */
  leadTransferred(fragment: number, index: number, to: string): void {
    const status = this.#replicas.get(fragment)
    if (!status) return
    const now = this.#options.clock.steady()
    if (to !== this.#options.name) return status.reserve(to, now)
    status.acceptUntil = now + RESERVATION_MS
    void this.#acceptLead(fragment, status, index)
  }

  /**
   * Checks every replica: should it lead, has it missed records, should its lead go back? To be called whenever
   * something may have changed.
   */
  decide(): void {
    const { clock, cluster, name, peers, reachability, stores } = this.#options
    this.#watchQuietPeers()
    reachability.look()
    const now = clock.steady()
    if (this.#replicas.size > 0) this.#startedAt ??= now
    for (const [fragment, status] of this.#replicas)
      status.observeService(now, stores.silence(cluster.stores.of(fragment)))
    if (this.#stopping) return
    for (const [fragment, status] of this.#replicas) {
      this.#compare(fragment, status)
      const { role } = status.replica
      if (role === 'leader' && peers.reportDamage(fragment)) status.replica.repair()
      if (role === 'leader' && reachability.leads === 'release') {
        void this.#transferLead(fragment, status, undefined)
        continue
      }
      if (!cluster.nodesOf(fragment).includes(name)) {
        if (!status.moving) void this.#leave(fragment, status)
        continue
      }
      status.freeSince = 0
      if (role === 'follower') this.#decideFollower(fragment, status)
      else if (role === 'leader') this.#decideLeader(fragment, status)
      else if (role === 'candidate') this.#decideCandidate(fragment, status)
    }
  }

  /**
   * When two nodes do not hear each other well, both use heartbeats in the stores, so that a dead node is noticed in
   * time.
   */
  #watchQuietPeers(): void {
    const { peers, stores } = this.#options
    for (const peer of peers.all) {
      if (!peer.quiet) continue
      for (let store = 0; store < stores.count; store++) {
        // Beat only briefly, or each garbage collection of one app would make all its replicas write for seconds.
        stores.heartbeats(store).beat(PEER_SILENT_MS)
        stores.heartbeats(store).watch(peer.name)
      }
    }
  }

  /** A follower claims the lead when it is its turn, and reads the log when it may have missed records. */
  #decideFollower(fragment: number, status: ReplicaStatus): void {
    const { clock, cluster, name, paths, peers } = this.#options
    const now = clock.steady()
    const leader = peers.leaderOf(fragment)
    const isLed = leader?.peer.alive === true && leader.term >= status.replica.term
    // The leader must know whether this node is slow before it hands the fragment back.
    if (isLed && cluster.candidatesOf(fragment)[0] === name) paths.measure(cluster.stores.of(fragment))
    this.#noticeSuccessor(status)
    status.observeLeader(isLed, now)
    const recorded = leader?.peer.loads.find((load) => load.fragment === fragment)?.recorded
    status.replica.history?.recordedElsewhere(recorded ?? 0)
    const view = this.#view(fragment, status, isLed, now)
    if (inDoubt(view)) status.leaderlessSince = now
    const isTarget = now < status.acceptUntil && !isLed
    if (isTarget || (shouldLead(view) && this.#mayClaim(view))) void this.#claim(fragment, status)
    else if (now - status.readAt >= POLL_MS) {
      status.readAt = now
      // The leader announces the end of the log. Read it only when records are missing, or no leader says so.
      const end = isLed ? leader.peer.follows.get(fragment) : undefined
      if (end === undefined || end > status.replica.index) void status.replica.readOn(end)
    }
  }

  #mayClaim({ now, known }: ElectionView): boolean {
    const { peers, reachability } = this.#options
    // Wait to hear from all nodes, because the one that led the fragment may no longer be in its placement.
    const hasMet = now - this.#startedAt! >= MEET_MS || [...peers.all].every(({ name }) => known(name))
    return hasMet && reachability.leads === 'claim'
  }

  /**
   * A node that has just taken the lead from this one is alive, even if it refuses connections. Otherwise the two would
   * keep deposing each other.
   */
  #noticeSuccessor({ ledIn, replica }: ReplicaStatus): void {
    if (ledIn > 0 && replica.term > ledIn) this.#options.peers.get(replica.lastLeader)?.markAlive()
  }

  /** What this node knows about the fragment, as the input of the election. */
  #view(fragment: number, status: ReplicaStatus, isLed: boolean, now: number): ElectionView {
    const { cluster, name, peers, stores } = this.#options
    const store = cluster.stores.of(fragment)
    const heartbeats = stores.heartbeats(store)
    return {
      now,
      me: name,
      placement: cluster.candidatesOf(fragment),
      led: isLed,
      lastLeader: status.replica.lastLeader,
      leaderlessSince: status.leaderlessSince,
      // Do not wait for a node that has died meanwhile.
      reservedUntil: peers.get(status.reservedFor)?.dead ? 0 : status.reservedUntil,
      storeMs: () => stores.callMs(store, () => this.decide()),
      alive: (peer) => peers.get(peer)?.alive ?? false,
      ready: (peer) => peers.get(peer)?.isReady(store) ?? false,
      known: (peer) => peers.get(peer)?.introduced !== false || peers.get(peer)?.dead === true,
      gone: (peer) => peers.get(peer)?.dead !== false || heartbeats.state(peer) === 'still'
    }
  }

  async #acceptLead(fragment: number, status: ReplicaStatus, index: number): Promise<void> {
    if (await status.replica.acceptLead(index)) status.acceptUntil = 0
    else if (status.replica.role === 'follower') this.#decideFollower(fragment, status)
  }

  async #claim(fragment: number, status: ReplicaStatus): Promise<void> {
    if (status.moving) return
    status.moving = true
    status.claimingSince = this.#options.clock.steady()
    try {
      if (this.#nodeAhead(fragment, status)) await status.replica.readOn()
      if (!this.#isBehind(fragment, status) && (await status.replica.lead())) status.acceptUntil = 0
      // Check for a forked log before the new leader answers anything.
      this.#compare(fragment, status)
    } finally {
      status.moving = false
      status.leaderlessSince = 0
    }
  }

  #compare(fragment: number, { replica }: ReplicaStatus): void {
    for (const peer of this.#options.peers.all) replica.compare(peer.reached(fragment), peer.name)
  }

  #nodeAhead(fragment: number, { replica }: ReplicaStatus): Peer | undefined {
    return [...this.#options.peers.all].find((peer) => lacks(replica, peer.reached(fragment)))
  }

  /**
   * Whether another node knows records that this replica lacks. Nodes announce only confirmed records, so the store may
   * have lost them, which a node that has just started would not notice by itself.
   */
  #isBehind(fragment: number, status: ReplicaStatus): boolean {
    const ahead = this.#nodeAhead(fragment, status)
    const evidence = ahead && `it ends at record ${status.replica.index}, and node ${ahead.name} has more, or others`
    const since = status.behind?.since ?? this.#options.clock.steady()
    status.behind = evidence ? { since, text: errorText('SEATA_STORE_LOST_DATA', evidence) } : null
    return ahead !== undefined
  }

  /**
   * Cancels a claim that is stuck in the store while another node leads: it would depose that node when the store comes
   * back.
   */
  #decideCandidate(fragment: number, status: ReplicaStatus): void {
    const { clock, peers } = this.#options
    if (clock.steady() - status.claimingSince < CLAIM_MS) return
    const leader = peers.leaderOf(fragment)
    if (leader?.peer.alive && leader.term > status.replica.term) void status.replica.follow()
  }

  /** A leader that is not the preferred one transfers the fragment back. */
  #decideLeader(fragment: number, status: ReplicaStatus): void {
    status.ledIn = status.replica.term
    status.behind = null
    if (status.moving || this.#isOutdated(fragment, status) || this.#givesWay(fragment, status)) return
    const { clock, cluster, paths, peers } = this.#options
    const now = clock.steady()
    const [first = ''] = cluster.candidatesOf(fragment)
    if (
      !this.holders.hasCaughtUp(first, fragment, status.replica) ||
      paths.isSlower(first, cluster.stores.of(fragment)) ||
      peers.get(first)!.lives.isCrashLoop(now, cluster.settings)
    ) {
      status.returnableSince = 0
      return
    }
    status.returnableSince ||= now
    const settled = now - status.returnableSince - SETTLED_MS
    if (settled < 0 || settled < this.#turnOf(fragment, first) * RETURN_GAP_MS) return
    void this.#transferLead(fragment, status, first)
  }

  /** Transfers the lead if another node has written much more quickly for a while. */
  #givesWay(fragment: number, status: ReplicaStatus): boolean {
    const { clock, cluster, logger, paths } = this.#options
    const store = cluster.stores.of(fragment)
    if (status.replica.waitedMs >= SLOW_WRITE_MS) paths.measure(store)
    const successor = cluster
      .candidatesOf(fragment)
      .find((node) => paths.isMuchQuicker(node, store) && this.holders.hasCaughtUp(node, fragment, status.replica))
    status.slowerSince = successor === undefined ? 0 : status.slowerSince || clock.steady()
    if (successor === undefined || clock.steady() - status.slowerSince < GIVE_WAY_MS) return false
    logger.warn({ fragment, successor }, 'another node writes to the store much more quickly, and gets the lead')
    void this.#transferLead(fragment, status, successor)
    return true
  }

  /**
   * An idle leader appends nothing and would never meet another leader's records. So look for them. True: another node
   * says that it leads.
   */
  #isOutdated(fragment: number, status: ReplicaStatus): boolean {
    const { clock, cluster, name, peers } = this.#options
    const { replica } = status
    if ((peers.leaderOf(fragment)?.term ?? 0) > replica.term) {
      replica.stepDown()
      return true
    }
    const now = clock.steady()
    if (now - status.readAt < POLL_MS) return false
    status.readAt = now
    // Also check when no node claims to lead: another leader may be unable to reach this node.
    if (cluster.nodesOf(fragment).every((node) => node === name || peers.get(node)?.alive)) replica.checkLog()
    else replica.verify()
    return false
  }

  /**
   * The fragment's position among those that `node` should lead. All current leaders get the same result, so they take
   * turns without messages.
   */
  #turnOf(fragment: number, node: string): number {
    let turn = 0
    for (let other = 0; other < fragment; other++) if (this.#options.cluster.candidatesOf(other)[0] === node) turn++
    return turn
  }

  /** The next node in order that is ready, if possible one that follows the fragment and is not slow. */
  #transferTarget(fragment: number): string | undefined {
    const { cluster, name, paths, peers } = this.#options
    const follows = (node: string) => peers.get(node)?.follows.get(fragment)
    const store = cluster.stores.of(fragment)
    const living = cluster.candidatesOf(fragment).filter((node) => node !== name && peers.get(node)?.isReady(store))
    const following = living.filter((node) => follows(node) !== undefined)
    return following.find((node) => !paths.isSlower(node, store)) ?? following[0] ?? living[0]
  }

  async #transferLead(fragment: number, status: ReplicaStatus, to: string | undefined): Promise<void> {
    if (status.moving) return
    status.moving = true
    status.returnableSince = 0
    try {
      const peer = to === undefined ? undefined : this.#options.peers.get(to)
      const target = peer ? { node: peer.name, writer: peer.writer } : null
      const index = await status.replica.transferLead(TRANSFER_MS, target, !this.#stopping)
      // The new lead record is this node's own: no other node has taken the lead.
      if (index > 0) status.ledIn = 0
      status.reserve(to ?? '', this.#options.clock.steady())
      if (to !== undefined) this.#options.peers.sendAll({ type: f.LeadTransferred.code, fragment, index, to })
    } finally {
      status.moving = false
    }
  }

  /** Transfers all leads and closes the replicas. */
  async stop(ms: number): Promise<void> {
    this.#stopping = true
    const leaving = [...this.#replicas].map(async ([fragment, status]) => {
      if (status.replica.isRepairing) await status.replica.finishRepair(ms)
      const target = status.replica.role === 'leader' ? this.#transferTarget(fragment) : undefined
      if (target !== undefined) await this.#transferLead(fragment, status, target)
      await status.replica.stop(ms)
    })
    await Promise.all(leaving)
  }

  /** Closes the replicas at once, without a transfer. */
  abort(): void {
    this.#stopping = true
    for (const { replica } of this.#replicas.values()) void replica.stop(0)
  }

  /**
   * The fragments whose damaged log needs a new snapshot. A log that is being read again is left out, or a large
   * snapshot would be replaced before it is loaded.
   */
  get toRepair(): number[] {
    return this.all().flatMap(([fragment, { isDamaged, role }]) => (isDamaged && role === 'stopped' ? fragment : []))
  }

  /** Some replica cannot read its log. */
  get hasDamage(): boolean {
    return this.all().some(([, { isDamaged }]) => isDamaged)
  }

  /** Number of replicas. */
  get size(): number {
    return this.#replicas.size
  }

  /** Every fragment with its replica here. */
  all(): (readonly [fragment: number, replica: Replica])[] {
    return [...this.#replicas].map(([fragment, { replica }]) => [fragment, replica])
  }

  get health(): FragmentHealth[] {
    const now = this.#options.clock.steady()
    return [...this.#replicas.values()].map(({ replica: { health }, behind }) =>
      behind && now - behind.since >= POLL_MS ? { ...health, trouble: health.trouble ?? behind.text } : health
    )
  }
}
