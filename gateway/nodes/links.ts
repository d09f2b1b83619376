// The gateway's view of the cluster: its links to the nodes, the leader of each fragment, and the other gateways.

import type { Logger } from '../../tc-core/base/logger.ts'
import { every, type Runtime, systemRuntime } from '../../tc-core/base/runtime.ts'
import type { Secret } from '../../tc-core/base/secrets.ts'
import { ListedNames } from '../../tc-core/base/transaction-names.ts'
import { MAX_CLOCK_DIFFERENCE_MS } from '../../tc-core/base/wall-clock.ts'
import { finalHomes, LockLayout } from '../../tc-core/homes/lock-layout.ts'
import { type TableHomes, tableHomes } from '../../tc-core/homes/table-homes.ts'
import type {
  BeginPlacement,
  CallDone,
  Client,
  Downstream,
  GatewayAddress,
  LinkRequest,
  OwnNode,
  Upstream,
  WeightedFragments
} from '../../tc-core/link/contract.ts'
import type { LinkIdentity } from '../../tc-core/link/link-attempt.ts'
import * as f from '../../tc-core/link/link-frames.ts'
import { Protocol } from '../../tc-core/link/protocol.ts'
import { fullIdOf, isWanted } from '../../tc-core/link/store-id.ts'
import { type ClusterView, NO_VIEW } from './cluster-view.ts'
import { Leaders } from './leaders.ts'
import { LoadShares } from './load-shares.ts'
import { NodeLink, type NodeLinkOwner } from './node-link.ts'
import { AddedFragments, type OpenFragments, openFragments } from './open-fragments.ts'
import { ownNodes } from './own-nodes.ts'
import { ServedResources } from './served-resources.ts'
import { firstChoice, wasMistake } from './store-choice.ts'

export interface LinksOptions {
  /** `host:port` of some nodes. They report the others. */
  readonly nodes: readonly string[]
  readonly cluster: string
  /** If not empty, nodes whose store has another id are not used. */
  readonly storeId?: string
  /** The name of this gateway, as operators see it. */
  readonly name: string
  readonly logger: Logger
  /** The key of the cluster; empty or undefined if there is none. */
  readonly key?: Secret
  /** Another key that is accepted too, while the cluster changes its key. */
  readonly acceptedKey?: string
  readonly runtime?: Runtime
  /** The node in the same process; undefined if there is none. */
  readonly ownNode?: OwnNode
  /** Only for tests: the newest protocol that this gateway supports. */
  readonly newestProtocol?: number
}

/** The state of a link, as operators see it. */
export interface LinkState {
  readonly node: string
  readonly address: string
  readonly up: boolean
  /** The node that relays this link; null if it is direct. */
  readonly through: string | null
  readonly leads: readonly number[]
  /** Why the node is not used although it runs. Its link may be up. */
  readonly linkTrouble?: string
  /** Only if the clocks differ too much: by how much that of the node is ahead (ms). */
  readonly aheadMs?: number
}

/** How often the routes are compared with the last reports of the nodes (ms). */
const CHECK_MS = 1_000

const TIE =
  'the nodes have different stores: correct the option kv of one of them, or name the right store with storeId'

export class Links implements Upstream, NodeLinkOwner {
  downstream: Downstream | null = null
  readonly placement: BeginPlacement = this
  listed: Upstream['listed']
  readonly identity: LinkIdentity
  readonly runtime: Runtime
  readonly #options: LinksOptions
  readonly #links = new Map<string, NodeLink>()
  readonly #leaders = new Leaders(this.#links)
  readonly #rms = new ServedResources()
  #view: ClusterView = NO_VIEW
  #open: OpenFragments = { all: [], roomy: [], closest: [] }
  #layout = new LockLayout()
  #tableHomes: TableHomes | null = null
  readonly #added: AddedFragments
  readonly #shares = new LoadShares()
  #closed = false
  #hasWithdrawn = false
  /** When a node first reported its cluster (steady ms). */
  #firstViewAt: number | null = null
  #isTied = false
  reachedAt = 0
  #relayTurn = 0
  /** Why processes at some addresses cannot be used, by address. */
  readonly #refusals = new Map<string, string>()
  #stopChecks: (() => void) | null = null
  /** How many routes were wrong and were corrected. */
  mismatches = 0
  #ownAddress: GatewayAddress | null = null
  #gateways: readonly GatewayAddress[] = []
  /** Nodes with a link that follow all fragments and never lead. */
  learners = 0
  /** Called when the gateways or the number of learners change. */
  onGateways: () => void = () => {}

  constructor(options: LinksOptions) {
    this.#options = options
    const { cluster, name, key = '', acceptedKey = '', runtime = systemRuntime } = options
    const protocol = new Protocol(options.newestProtocol)
    this.identity = { role: f.LinkRole.Gateway, cluster, name, writer: runtime.id(), key, acceptedKey, protocol }
    this.runtime = runtime
    this.#added = new AddedFragments(runtime, () => this.#updateOpenFragments())
  }

  start(): void {
    this.#redial()
    this.#stopChecks = every(this.runtime, CHECK_MS, () => this.#check())
  }

  #redial(): void {
    for (const address of this.#options.nodes) this.#link(address)
  }

  close(): void {
    this.#closed = true
    this.#stopChecks?.()
    for (const link of this.#links.values()) link.close()
  }

  get #all(): NodeLink[] {
    return [...this.#links.values()]
  }

  get view(): ClusterView {
    return this.#view
  }

  /**
   * The state of the links to the nodes. While no node answers, the configured addresses are dialled too, but those of
   * nodes that have left are no part of the cluster.
   */
  get state(): LinkState[] {
    const { members } = this.#view
    const isNode = ({ node, address, isUp, born, trouble }: NodeLink) =>
      members.length === 0 ||
      // A peer's own node may be unable to join, and knows why.
      node === this.#options.ownNode?.name ||
      members.some(({ link }) => link === address) ||
      (isUp ? born !== this.#view.born || members.some(({ name }) => name === node) : Boolean(trouble.linkTrouble))
    return this.#all.filter(isNode).map(({ node, address, isUp, relay, terms, trouble, born, aheadMs = 0 }) => ({
      node: node || (members.find(({ link }) => link === address)?.name ?? ''),
      address,
      up: isUp,
      through: relay ?? null,
      leads: [...terms.keys()],
      ...trouble,
      ...(Math.abs(aheadMs) > MAX_CLOCK_DIFFERENCE_MS && { aheadMs }),
      ...(isUp &&
        born !== this.#view.born &&
        this.#refusals.has(address) && { linkTrouble: this.#refusals.get(address)! })
    }))
  }

  /** The leader of each fragment. */
  get leaders(): { fragment: number; leader: string | null }[] {
    return Array.from({ length: this.#view.total }, (_, fragment) => ({
      fragment,
      leader: this.#leaders.of(fragment)?.node ?? null
    }))
  }

  /** The fragments that have too few replicas, as their leaders reported last. */
  get missingReplicas(): f.MissingReplicas[] {
    return this.leaders.flatMap(({ fragment }) => this.#leaders.of(fragment)?.loads.get(fragment)?.missing ?? [])
  }

  troubles(): string[] {
    if (this.#isTied) return [TIE]
    if (this.#view.fragments === 0) return ['no node has been reached yet', ...this.#reasons]
    // A fragment that has just been added gets its first leader soon, and is not needed before that.
    const isNew = (fragment: number) => fragment >= this.#view.fragments && !this.#leaders.wereLed.has(fragment)
    const leaderless = this.leaders.flatMap(({ fragment, leader }) =>
      leader === null && !isNew(fragment) ? [`fragment ${fragment}: it has no leader`] : []
    )
    return leaderless.length === 0 ? [] : [...leaderless, ...this.#reasons]
  }

  get #reasons(): string[] {
    const reasons = new Map(this.#refusals)
    for (const { address, trouble } of this.#all) if (trouble.linkTrouble) reasons.set(address, trouble.linkTrouble)
    return Array.from(reasons, ([address, reason]) => `${address}: ${reason}`)
  }

  /**
   * Whether any fragment has a leader here, and which nodes answer. A node that refuses connections is in neither list.
   */
  get reach(): { hasLeader: boolean; linked: string[]; silent: string[] } {
    const links = this.#view.members.map(({ name, link }) => ({ name, link: this.#links.get(link) }))
    return {
      hasLeader: this.#leaders.hasAny,
      linked: links.flatMap(({ name, link }) => (link?.isUp ? name : [])),
      silent: links.flatMap(({ name, link }) => (link?.isUp || link?.isRefused ? [] : name))
    }
  }

  /**
   * With several stores, some fragments may be without a leader for long. Clients must stay, because the others work,
   * and no gateway could do more.
   */
  get isDegraded(): boolean {
    return !this.#isTied && this.#view.stores > 1 && this.leaders.some(({ leader }) => leader !== null)
  }

  #link(address: string): void {
    if (!this.#links.has(address)) this.#links.set(address, new NodeLink(address, this))
  }

  /** Tells every node where clients reach this gateway. */
  announce(transaction: string, control: string, direct = '', external = ''): void {
    this.#ownAddress = {
      name: this.#options.name,
      transaction,
      control,
      ...(direct && { direct }),
      ...(external && { external })
    }
    this.#broadcast({ type: f.GatewayAt.code, transaction, control, direct, external })
    this.gatewaysChanged()
  }

  /** This gateway stops: clients are no longer sent to it. */
  withdraw(): void {
    this.#ownAddress = null
    this.#hasWithdrawn = true
    this.#broadcast({ type: f.GatewayAt.code, transaction: '', control: '', direct: '', external: '' })
  }

  /** All gateways of the cluster, this one first. */
  get gateways(): readonly GatewayAddress[] {
    return this.#gateways
  }

  gatewaysChanged(): void {
    const { name } = this.#options
    const byName = new Map<string, GatewayAddress>(this.#ownAddress ? [[name, this.#ownAddress]] : [])
    for (const { gateways } of this.#links.values()) {
      for (const gateway of gateways) if (gateway.name !== name) byName.set(gateway.name, gateway)
    }
    const [first, ...others] = byName.values()
    const list = first ? [first, ...others.sort((a, b) => (a.name < b.name ? -1 : 1))] : []
    const up = new Set(this.#all.flatMap(({ isUp, address }) => (isUp ? address : [])))
    const learners = this.#view.members.filter(({ role, link }) => role === 'learner' && up.has(link)).length
    if (JSON.stringify(list) === JSON.stringify(this.#gateways) && learners === this.learners) return
    this.#gateways = list
    this.learners = learners
    this.#updateOpenFragments()
    this.onGateways()
  }

  /** `host:port` of a node's HTTP server. */
  httpOf(node: string): string | undefined {
    return this.#view.members.find(({ name }) => name === node)?.http
  }

  memberNeededAt(node: string): string | undefined {
    const { ownNode } = this.#options
    return ownNode?.isTransient && ownNode.name !== node ? ownNode.name : undefined
  }

  up(link: NodeLink): void {
    this.reachedAt = this.runtime.steady()
    this.#refusals.delete(link.address)
    if (this.#ownAddress) link.send({ type: f.GatewayAt.code, direct: '', external: '', ...this.#ownAddress })
    else if (this.#hasWithdrawn) this.withdraw()
    this.#options.logger.info({ node: link.node, address: link.address }, 'the link to a node is up')
    for (const frame of this.#rms.frames()) link.send(frame)
    this.#prune()
    this.gatewaysChanged()
  }

  /** The nodes take turns as the relay: one of them may not reach the other node either. */
  relayFor(link: NodeLink): string | undefined {
    const canRelay = (l: NodeLink) => l !== link && l.isUp && !l.isQuiet && l.relay === undefined
    const others = this.#all.filter(canRelay)
    return others[this.#relayTurn++ % others.length]?.address
  }

  foreign({ address }: NodeLink, reason: string): void {
    this.#refusals.set(address, reason)
    this.#options.logger.error(
      {
        address,
        reason,
        advice: 'Check the versions of both processes, and their options cluster, clusterKey and advertise.'
      },
      'cannot link to the process at the address of a node'
    )
  }

  down(link: NodeLink, reason: string): void {
    this.#options.logger.warn({ node: link.node, address: link.address, reason }, 'the link to a node is down')
    this.leadsChanged(link)
    this.gatewaysChanged()
    this.#redialWhenAlone()
  }

  /**
   * All nodes may have moved. The configured addresses may be names that lead to their new addresses, so they are
   * dialled until a node answers.
   */
  #redialWhenAlone(): void {
    if (!this.#closed && !this.#all.some(({ isUp }) => isUp)) this.#redial()
  }

  /** Updates the routes after a node's report changed. */
  leadsChanged(link: NodeLink): void {
    const touched = this.#leaders.fragmentsOf(link)
    for (const fragment of touched) this.#leaders.update(fragment, this.#view.born)
    if (touched.length > 0) this.#routesChanged(touched)
  }

  #routesChanged(fragments: readonly number[]): void {
    this.#updateOpenFragments()
    for (const fragment of fragments) this.downstream?.servingChanged(fragment)
  }

  /** Recomputes all routes, in case a report was missed or came out of order. */
  #check(): void {
    this.#redialWhenAlone()
    if (this.#view.born === '') this.#chooseStore()
    const wrong = this.#leaders.fragmentsOf().filter((fragment) => this.#leaders.update(fragment, this.#view.born))
    if (wrong.length === 0) return
    this.mismatches += wrong.length
    this.#options.logger.warn(
      { fragments: wrong, advice: 'This is a bug in fastify-seata. Please report it.' },
      'wrong routes were corrected'
    )
    this.#routesChanged(wrong)
  }

  loadsChanged(link: NodeLink): void {
    this.#shares.sample(link, this.#all)
    for (const { misplaced = [] } of link.loads.values()) this.downstream?.begins?.learnHomes(misplaced)
    this.#updateOpenFragments()
  }

  get closest(): WeightedFragments {
    return this.#open.closest
  }

  get closestHomes(): WeightedFragments {
    const homes = this.#layout.tables
      .map(finalHomes)
      .filter(({ length }) => length > 1)
      .flat()
    const shared = this.closest.filter(([fragment]) => homes.includes(fragment))
    // `shared` are the close fragments that guard rows of spread tables. They are used only if each of this gateway's
    // own nodes leads one, because a node without one would get none of these begins.
    const nodesOf = (some: WeightedFragments) => new Set(some.map(([fragment]) => this.#leaders.of(fragment))).size
    return nodesOf(shared) === nodesOf(this.closest) ? shared : []
  }

  takes(fragment: number, waiting: number): boolean {
    return this.#shares.takes(this.#leaders.of(fragment), waiting)
  }

  get tableHomes(): TableHomes | null {
    return this.#view.total > 1 ? this.#tableHomes : null
  }

  /** Each node has its own option, and they differ during a rolling update. A name that any of them lists counts. */
  #updateListed(): void {
    const lists = this.#all.map(({ isUp, view }) => (isUp && view?.loadControl) || '')
    this.listed = { names: new ListedNames(lists.join('\n')), fragments: this.#view.fragments }
  }

  #updateOpenFragments(): void {
    const leaderOf = (fragment: number) => this.#leaders.of(fragment)
    const { name, ownNode } = this.#options
    const gateways = this.#gateways.map((gateway) => gateway.name)
    const own = (nodes: readonly string[]) => (ownNode ? [ownNode.name] : ownNodes(name, gateways, nodes))
    const open = openFragments(this.#view, this.#added.known, leaderOf, own)
    if (JSON.stringify(open) === JSON.stringify(this.#open)) return
    this.#open = open
    this.downstream?.fragmentsChanged()
  }

  /** Adopts a node's view of the cluster if it is newer, and of the right store. */
  reported(link: NodeLink): void {
    this.#updateListed()
    const { storeId } = this.#options
    const known = this.#view
    const view = link.isUp ? link.view : null
    if (view?.born === known.born) return view.version > known.version ? this.#adopt(view) : undefined
    if (known.born === '' && (!view || this.#isWanted(view))) return this.#chooseStore()
    if (!view) return
    if (!storeId && wasMistake(known, view)) this.#adopt(view)
    else this.#checkStore(link)
  }

  #isWanted({ born }: ClusterView): boolean {
    const { storeId } = this.#options
    return !storeId || isWanted(fullIdOf(born), storeId)
  }

  #chooseStore(): void {
    const links = this.#all
    const reports = links.map(({ address, view, born, isUp, isRefused }) => ({
      address,
      isRefused,
      view: isUp && born && this.#isWanted(view!) ? view : null
    }))
    if (reports.some(({ view }) => view)) this.#firstViewAt ??= this.runtime.steady()
    const choice = firstChoice(reports, this.runtime.steady() - (this.#firstViewAt ?? 0) >= CHECK_MS)
    if (choice === 'tie' && !this.#isTied) this.#options.logger.error({ nodes: this.#options.nodes }, TIE)
    this.#isTied = choice === 'tie'
    if (typeof choice === 'string') return
    this.#adopt(choice)
    for (const link of links) this.#checkStore(link)
  }

  /** Dials new nodes and closes the links to nodes that left. */
  #adopt(view: ClusterView): void {
    const known = this.#view
    this.#view = view
    if (view.born !== known.born) for (const other of this.#links.values()) this.leadsChanged(other)
    this.#added.see(view)
    this.#updateListed()
    this.identity.protocol.inUse = view.protocol
    if (view.born !== known.born || view.fragments !== known.fragments)
      this.#tableHomes = tableHomes(view, (this.#layout = new LockLayout()))
    this.#layout.adopt(view.layout)
    for (const { link } of view.members) this.#link(link)
    this.#prune()
    this.#updateOpenFragments()
    // Also if the open fragments are the same: requests must not go to a fragment that is gone.
    if (view.total !== known.total) this.downstream?.fragmentsChanged()
    for (const fragment of this.#leaders.wereLed) if (fragment >= view.total) this.#leaders.wereLed.delete(fragment)
    this.gatewaysChanged()
  }

  /**
   * A node with another store is in another cluster, which does not know the transactions and locks of this one. It
   * gets no requests. Its link is closed, except for a member: that may be started again with the right store.
   */
  #checkStore({ node, address, born }: NodeLink): void {
    // A node that has just started has no cluster yet.
    if (born === '' || born === this.#view.born) return
    const wanted = fullIdOf(this.#view.born) || this.#options.storeId
    const reason = `its store has the id ${fullIdOf(born)} instead of ${wanted}; if the cluster was created anew or restored, restart this gateway`
    this.#refusals.set(address, reason)
    this.#options.logger.warn(
      {
        node,
        address,
        reason,
        advice: 'Give all nodes the same kv. If you have recreated the cluster on purpose, restart this gateway.'
      },
      'a node has another store, and so belongs to another cluster'
    )
    this.#prune()
  }

  /**
   * Closes links to nodes that left. A configured address stays until its node is connected under the address that the
   * cluster reports, or the cluster no longer has that node.
   */
  #prune(): void {
    const { members } = this.#view
    const addresses = new Set(members.map((member) => member.link))
    const reached = new Set(this.#all.flatMap((l) => (l.isUp && addresses.has(l.address) ? l.node : [])))
    for (const [address, link] of this.#links) {
      const { node, born } = link
      // A node that has not reported its cluster yet may be about to join.
      const left = reached.size > 0 && born !== '' && !members.some(({ name }) => name === node)
      const given = this.#options.nodes.includes(address) && !reached.has(node) && !left
      if (addresses.has(address) || given) continue
      this.#links.delete(address)
      link.close()
    }
  }

  call({ node }: NodeLink, call: Extract<f.LinkFrame, { type: typeof f.Call.code }>, done: CallDone): void {
    if (!this.downstream) return void done('not-connected')
    this.downstream.call({ ...call, node, kind: call.kind === 0 ? 'commit' : 'rollback' }, done)
  }

  request(request: LinkRequest): void {
    const leader = this.#leaders.of(request.fragment)
    const { ownNode } = this.#options
    if (ownNode && leader?.node === ownNode.name && ownNode.takes(request)) return
    if (!leader?.request(request)) request.refuse('unavailable')
  }

  rmServes({ clientId }: Client, resourceIds: readonly string[]): void {
    this.#broadcast(this.#rms.add(clientId, resourceIds))
  }

  rmDrops({ clientId }: Client, resourceIds: readonly string[]): void {
    this.#broadcast(this.#rms.drop(clientId, resourceIds))
  }

  clientGone(client: Client): void {
    for (const link of this.#links.values()) link.clientGone(client)
    if (this.#rms.remove(client.clientId)) this.#broadcast({ type: f.RmGone.code, clientId: client.clientId })
  }

  #broadcast(frame: f.LinkFrame): void {
    for (const link of this.#links.values()) if (link.isUp) link.send(frame)
  }

  openFragments(_client?: Client, all = false): readonly number[] {
    return all ? this.#open.all : this.#open.roomy
  }

  serves(fragment: number): boolean {
    return this.#leaders.of(fragment)?.isUp ?? false
  }

  exists(fragment: number): boolean {
    return fragment < this.#view.total
  }
}
