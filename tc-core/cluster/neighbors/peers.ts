// The other nodes as this one sees them: a link to each, the fragments that each leads, and whether it is alive.

import type { Logger } from '../../base/logger.ts'
import type { Runtime } from '../../base/runtime.ts'
import type { MessageOf } from '../../base/schema.ts'
import { PEER_QUIET_MS, PEER_SILENT_MS } from '../../link/failover-times.ts'
import type { LinkIdentity } from '../../link/link-attempt.ts'
import { type DialHandler, DialledLink } from '../../link/link-dial.ts'
import * as f from '../../link/link-frames.ts'
import { isKeyRefusal } from '../../link/link-key.ts'
import { furthest, type LogEnd, NO_RECORDS } from '../../replication/log-end.ts'
import type { MemoryUse } from '../../telemetry/memory.ts'
import type { Member } from '../metadata/cluster-state.ts'
import { Lives } from '../metadata/crashes.ts'
import { isTransient } from '../metadata/transient.ts'

export interface PeersOptions {
  readonly identity: LinkIdentity
  readonly logger: Logger
  readonly runtime: Runtime
  /** Something about a peer has changed, and a fragment may need a new leader. */
  changed(): void
  /** The link to a peer is up, and the peer knows nothing yet. */
  up(peer: Peer): void
  /** A peer answers with its view if it has other data. Null: the link is down. */
  answered(peer: Peer, view: string | null): void
}

/** The last record of each fragment that one process of a peer has ever announced. */
class AnnouncedEnds extends Map<number, LogEnd> {
  #writer = 0n

  /**
   * Forgets the ends when the peer has restarted, so that the nodes can go on after an operator has accepted a loss.
   */
  setProcess(writer: bigint): void {
    if (writer !== this.#writer) this.clear()
    this.#writer = writer
  }

  add({ reached }: MessageOf<typeof f.Follows>): void {
    for (const end of reached) this.set(end.fragment, furthest(this.get(end.fragment) ?? NO_RECORDS, end))
  }
}

/** What a node has announced about itself. This may arrive before this node has read that there is a new member. */
interface PeerState {
  /** The link that the peer dialled last; null if it is down. */
  link: unknown
  hasEverDialled: boolean
  readonly lives: Lives
  /** The peer has announced what it leads since its link came up. Before that, nothing is known about it. */
  introduced: boolean
  ready: boolean
  leads: ReadonlyMap<number, number>
  follows: ReadonlyMap<number, number>
  readonly reached: AnnouncedEnds
  loads: readonly f.FragmentLoad[]
  stores?: f.StoresSeen | undefined
  fullMemory?: MemoryUse | null
}

const ABOUT_SENDER: readonly number[] = [f.View.code, f.Follows.code, f.Leads.code, f.Loads.code, f.Stores.code]

/** Such a frame has no effect unless its sender is a member. */
export const isAboutSender = ({ type }: f.LinkFrame): boolean => ABOUT_SENDER.includes(type)

export class Peer {
  readonly name: string
  readonly #link: DialledLink
  readonly #state: PeerState
  readonly #needsProof: boolean
  /** Identifies the peer's process, from its hello; see TransferTarget. */
  writer = 0n
  /** The process has ended: its link broke, and its port refuses connections. */
  dead = false
  /** The peer was wrongly considered dead. Until there is a link again, refused connections prove nothing. */
  #isRefusalUnreliable = false

  constructor(name: string, address: string, state: PeerState, options: PeersOptions) {
    this.name = name
    this.#state = state
    this.#needsProof = isTransient(options.identity.name)
    const { logger } = options
    const handler: DialHandler = {
      up: (hello) => {
        this.dead = this.#isRefusalUnreliable = false
        this.writer = hello.writer
        state.reached.setProcess(hello.writer)
        logger.info({ peer: name, address }, 'the link to a node is up')
        options.up(this)
        options.changed()
      },
      frame: (frame) => {
        if (frame.type === f.Follows.code && this.sharesStore) state.reached.add(frame)
        if (frame.type === f.View.code) options.answered(this, frame.json)
      },
      down: (reason) => {
        options.answered(this, null)
        state.introduced = false
        logger.warn({ peer: name, address, reason }, 'the link to a node is down')
        options.changed()
      },
      refused: () => {
        if (this.dead || this.#isRefusalUnreliable) return
        this.dead = true
        state.leads = new Map()
        state.follows = new Map()
        state.reached.clear()
        options.changed()
      },
      foreign: (reason) =>
        logger.error(
          {
            peer: name,
            address,
            reason,
            advice:
              'Check the versions of both processes, and their options cluster, clusterKey and advertise. ' +
              'If two peers in containers have got the same address and port, restart the one that is not ready.'
          },
          'cannot link to the process at the address of a node'
        )
    }
    this.#link = new DialledLink(address, options.identity, options.runtime, handler, name)
  }

  /** The peer has done something since it was considered dead. */
  markAlive(): void {
    if (!this.dead) return
    this.dead = false
    this.#isRefusalUnreliable = true
  }

  get address(): string {
    return this.#link.address
  }

  get trouble(): DialledLink['trouble'] {
    return this.#link.trouble
  }

  /** See LinkConnection. */
  get aheadMs(): number | undefined {
    return this.#link.aheadMs
  }

  get isUp(): boolean {
    return this.#link.isUp
  }

  /** The peer's own link to this node is up. */
  get hasDialled(): boolean {
    return this.#state.link !== null
  }

  /** The peer has dialled this node, so it has found this node's new name in its own store. See strangers.ts. */
  get sharesStore(): boolean {
    return !this.#needsProof || this.#state.hasEverDialled
  }

  /** See DialledLink. */
  get refusal(): string {
    return this.#link.refusal
  }

  get refusesKey(): boolean {
    return isKeyRefusal(this.#link.refusal)
  }

  get lives(): Lives {
    return this.#state.lives
  }

  get introduced(): boolean {
    return this.#state.introduced
  }

  /** The newest protocol that it supports; 0 while the link is down. */
  get supports(): number {
    return this.#link.supports
  }

  /** The fragments that it leads and serves, with their terms. */
  get leads(): ReadonlyMap<number, number> {
    return this.#state.leads
  }

  /** The fragments that it holds, with the index up to which it has read or written. */
  get follows(): ReadonlyMap<number, number> {
    return this.#state.follows
  }

  /**
   * The last record of the fragment that the peer has announced. That stays known while its link is down, and while it
   * reads the log again.
   */
  reached(fragment: number): LogEnd {
    return this.#state.reached.get(fragment) ?? NO_RECORDS
  }

  /** The load of the fragments that it leads, at its last sample. */
  get loads(): readonly f.FragmentLoad[] {
    return this.#state.loads
  }

  /** A frame arrived recently, and it is known what the peer leads. */
  get alive(): boolean {
    return this.introduced && this.#link.silence < PEER_SILENT_MS
  }

  /**
   * The peer is linked, and does not wait for a store to become durable. This stays true while the peer is briefly
   * silent. Otherwise the begins that have queued up during a pause of either process would be refused.
   */
  get hasPassedStart(): boolean {
    return this.introduced && !this.#state.stores?.waits
  }

  /** The peer is alive, and this store answers it. */
  isReady(store: number): boolean {
    return this.alive && this.#state.ready && !this.#state.stores?.unready.includes(store)
  }

  /** How long the peer's writes to a store take. Undefined unless the peer is alive and measures that. */
  latency(store: number): f.WriteLatency | undefined {
    return this.alive ? this.#state.stores?.latencies.find((one) => one.store === store) : undefined
  }

  /** The peer is alive, and the further store with this id answers it. */
  reaches(id: string): boolean {
    return this.alive && this.#state.stores?.reached.includes(id) === true
  }

  /**
   * Silent for longer than a healthy node usually is. That includes a dead one: it may return at any time, and be
   * unable to link.
   */
  get quiet(): boolean {
    return !this.introduced || this.#link.silence > PEER_QUIET_MS
  }

  /** @param waitMs see LinkConnection.send */
  send(frame: f.LinkFrame, waitMs = 0): void {
    if (this.sharesStore || isAboutSender(frame)) this.#link.send(frame, waitMs)
  }

  close(): void {
    this.#link.close()
  }
}

export class Peers {
  readonly #options: PeersOptions
  readonly #peers = new Map<string, Peer>()
  readonly #states = new Map<string, PeerState>()

  constructor(options: PeersOptions) {
    this.#options = options
  }

  get all(): Iterable<Peer> {
    return this.#peers.values()
  }

  get(name: string): Peer | undefined {
    return this.#peers.get(name)
  }

  /**
   * Sets the members of the cluster: connects to new or moved ones, and drops those that have left. This node is
   * skipped.
   */
  set(members: Iterable<Pick<Member, 'name' | 'link' | 'role'>>): void {
    const names = new Set<string>()
    for (const { name, link, role } of members) {
      if (name === this.#options.identity.name) continue
      names.add(name)
      // A replaced node is judged by its probation from now on, and no longer by its earlier crashes.
      if (role === 'replaced') this.#stateOf(name).lives.forget()
      const peer = this.#peers.get(name)
      if (peer?.address === link) continue
      if (peer) this.#drop(peer)
      this.#peers.set(name, new Peer(name, link, this.#stateOf(name), this.#options))
    }
    for (const [name, peer] of this.#peers) {
      if (names.has(name)) continue
      this.#drop(peer)
      this.#peers.delete(name)
      // A peer that was only paused joins again, and may still have its link.
      if (!isTransient(name) || !peer.hasDialled) this.#states.delete(name)
    }
  }

  #drop(peer: Peer): void {
    peer.close()
    this.#options.answered(peer, null)
  }

  sendAll(frame: f.LinkFrame): void {
    for (const peer of this.#peers.values()) peer.send(frame)
  }

  /**
   * Sends a frame to the nodes of a fragment, without urgency: to `names`, and to those that keep their replica for a
   * while after it was placed elsewhere.
   */
  sendHolders(fragment: number, names: readonly string[], frame: f.LinkFrame, waitMs: number): void {
    for (const peer of this.#peers.values())
      if (names.includes(peer.name) || peer.follows.has(fragment)) peer.send(frame, waitMs)
  }

  /** A peer has dialled this node. Returns the function to call when that link is down. */
  onLink(name: string, writer: bigint): () => void {
    const { runtime } = this.#options
    const state = this.#stateOf(name)
    const link = {}
    state.link = link
    state.hasEverDialled = true
    state.stores = undefined
    state.reached.setProcess(writer)
    state.lives.connected(writer, runtime.steady())
    return () => {
      if (state.link !== link) return
      state.link = null
      if (isTransient(name) && !this.#peers.has(name)) this.#states.delete(name)
      state.lives.disconnected(runtime.steady())
      state.introduced = false
      this.#options.changed()
    }
  }

  /** Handles what a peer announces about itself, on the link that it dialled. */
  onFrame(name: string, frame: f.LinkFrame): void {
    const state = this.#stateOf(name)
    const marks = (list: readonly f.FragmentMark[]) => new Map(list.map(({ fragment, mark }) => [fragment, mark]))
    if (frame.type === f.Follows.code) {
      state.ready = frame.ready
      state.follows = marks(frame.list)
      state.reached.add(frame)
      state.fullMemory = frame.fullMemory
      state.lives.isActive = frame.list.length > 0
    }
    if (frame.type === f.Loads.code) state.loads = JSON.parse(frame.json) as f.FragmentLoad[]
    if (frame.type === f.Stores.code) state.stores = JSON.parse(frame.json) as f.StoresSeen
    if (frame.type !== f.Leads.code) return
    state.leads = marks(frame.list)
    state.introduced = true
    this.#options.changed()
  }

  /** A peer transfers the lead of a fragment. This frame arrives before its next announcement of what it leads. */
  stoppedLeading(name: string, fragment: number): void {
    const state = this.#stateOf(name)
    state.leads = new Map([...state.leads].filter(([led]) => led !== fragment))
  }

  #stateOf(name: string): PeerState {
    let state = this.#states.get(name)
    if (state) return state
    state = {
      link: null,
      hasEverDialled: false,
      lives: new Lives(),
      introduced: false,
      ready: false,
      leads: new Map(),
      follows: new Map(),
      reached: new AnnouncedEnds(),
      loads: []
    }
    this.#states.set(name, state)
    return state
  }

  /** The memory use of the fullest living peer that holds the fragment; null if none is short of memory. */
  fullestHolder(fragment: number): MemoryUse | null {
    let fullest: MemoryUse | null = null
    for (const [name, { fullMemory, follows }] of this.#states) {
      if (!fullMemory || !follows.has(fragment) || !this.#peers.get(name)?.alive) continue
      if (fullMemory.level > (fullest?.level ?? 0)) fullest = fullMemory
    }
    return fullest
  }

  /** Whether a living peer says that the stored log of the fragment is damaged. */
  reportDamage(fragment: number): boolean {
    for (const [name, { stores }] of this.#states)
      if (stores?.damaged.includes(fragment) && this.#peers.get(name)?.alive) return true
    return false
  }

  /** The peer that says it leads a fragment. If there are several, the one with the highest term. */
  leaderOf(fragment: number): { peer: Peer; term: number } | undefined {
    let best: { peer: Peer; term: number } | undefined
    for (const peer of this.#peers.values()) {
      const term = peer.leads.get(fragment)
      if (term !== undefined && peer.isUp && (best === undefined || term > best.term)) best = { peer, term }
    }
    return best
  }

  close(): void {
    for (const peer of this.#peers.values()) peer.close()
  }
}
