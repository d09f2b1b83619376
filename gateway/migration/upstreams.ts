// Several upstreams as one: our own nodes and any number of Java servers. Each transaction group belongs to one of
// them, and a transaction stays where it began.

import { RecentMap } from '../../tc-core/base/collections.ts'
import type { Logger } from '../../tc-core/base/logger.ts'
import type { Runtime } from '../../tc-core/base/runtime.ts'
import { withDeadline } from '../../tc-core/base/timing.ts'
import type { TableHomes } from '../../tc-core/homes/table-homes.ts'
import type {
  BeginPlacement,
  Client,
  Downstream,
  JavaServerRouting,
  LinkRequest,
  Upstream,
  XidsBy
} from '../../tc-core/link/contract.ts'
import { type GroupRecord, NODES } from '../../tc-core/link/group-state.ts'
import { findTransaction, NO_XID } from '../../tc-core/link/own-requests.ts'
import { LoadControlMetrics } from '../../tc-core/load-control/metrics.ts'
import { BranchRegister, GlobalBegin } from '../../tc-core/wire/messages/index.ts'
import { fragmentOf, MAX_FRAGMENT, prefixOf } from '../../tc-core/wire/xid.ts'
import { treatmentOf } from '../clients/treatment.ts'
import { JavaUpstream } from '../java/java-upstream.ts'
import { type JavaUrl, keepsInMemory } from '../java/java-url.ts'
import { typeOf, xidOf } from '../java/requests.ts'
import { CheckedRegistration } from './checked-registration.ts'
import { GroupAssignments } from './group-assignments.ts'
import { GuessedRequest, mayBeGuessed } from './guessed-request.ts'
import { askEverywhere, isLocalLockQuery } from './lock-query.ts'
import { SharedResources, type Use } from './shared-resources.ts'
import { TrackedBegin } from './tracked-begin.ts'

/** Java servers are the fragments from here on, in the order of their URLs. */
export const FIRST_JAVA_FRAGMENT = MAX_FRAGMENT + 1
/** The fragment of transactions whose upstream is not known yet. */
const NOT_FOUND_YET = 2 * FIRST_JAVA_FRAGMENT
/** How long an upstream may take to answer before groups move there (ms). */
const PROBE_TIMEOUT_MS = 2_000
/** The upstream of at least this many transactions is remembered. */
const REMEMBERED = 10_000
/** The length of an XID in the tables of Java servers. Longer ones can only be ours. */
const MAX_XID_LENGTH = 128

export interface UpstreamsOptions {
  /** Our own nodes; null if there are none. */
  readonly nodes: Upstream | null
  /** `host:port` in the XIDs of our own nodes: the addresses of all gateways. */
  readonly ownPrefixes: () => readonly string[]
  readonly urls: readonly JavaUrl[]
  /** Where moves of transaction groups are recorded. Default: groups cannot move. */
  readonly record?: GroupRecord | null
  /** The list of transaction names for load control in front of the Java servers. Default: none. */
  readonly loadControl?: string
  readonly logger: Logger
  readonly runtime: Runtime
}

export class Upstreams implements Upstream {
  readonly javaServers: JavaServerRouting = this
  readonly java: readonly JavaUpstream[]
  readonly assignments: GroupAssignments
  readonly resources: SharedResources
  readonly loadControl = new LoadControlMetrics()
  readonly #options: UpstreamsOptions
  readonly #all: readonly (Upstream | JavaUpstream)[]
  /** `host:port` in XIDs of our nodes, also of those that were begun by gateways which are gone. */
  readonly #ownPrefixes = new Set<string>()
  /**
   * By XID: the upstream of transactions that began here or were searched for. Null if none has it: then it goes to the
   * upstream of its client's group.
   */
  readonly #found = new RecentMap<string, string | null>(REMEMBERED)
  /** Transactions that are not where their XID suggests. */
  readonly #misguessed = new RecentMap<string, true>(REMEMBERED)
  #downstream: Downstream | null = null

  constructor(options: UpstreamsOptions) {
    const { urls, logger, runtime } = options
    this.#options = options
    this.java = urls.map(
      (url, i) =>
        new JavaUpstream({
          url,
          fragment: FIRST_JAVA_FRAGMENT + i,
          logger,
          runtime,
          loadControl: { names: options.loadControl ?? '', metrics: this.loadControl },
          downstream: () => this.#downstream
        })
    )
    const { nodes, record = null } = options
    this.#all = nodes ? [nodes, ...this.java] : this.java
    this.assignments = new GroupAssignments({ record, runtime, logger, configured: (group) => this.configured(group) })
    this.resources = new SharedResources((use, groups) => this.#checkUse(use, groups))
  }

  /** The upstream of a group that was never moved. */
  configured(group: string): string {
    const given = this.java.find(({ url }) => url.groups.includes(group))
    return (given ?? this.java.find(({ url }) => url.groups.length === 0))?.name ?? NODES
  }

  /** Two upstreams must never serve transactions that lock the same rows. */
  #checkUse([group, resource]: Use, users: ReadonlySet<string>): void {
    const name = this.assignments.upstreamOf(group)
    const other = [...users].find((user) => this.assignments.upstreamOf(user) !== name)
    if (other === undefined || name === null) return
    const text =
      'transactions of two groups lock rows of one resource at different upstreams, which do not know each other: move one of them'
    this.#options.logger.error(
      { resource, groups: [group, other], upstreams: [name, this.assignments.upstreamOf(other)] },
      text
    )
  }

  /**
   * The Java servers that are still in use. The others, which all groups have left, may have been shut down, so nothing
   * waits for them any more.
   */
  get javaInUse(): JavaUpstream[] {
    return this.java.filter(({ name }) => !this.assignments.isRetired(name))
  }

  /** False if there are only Java servers. */
  get hasNodes(): boolean {
    return this.#options.nodes !== null
  }

  get downstream(): Downstream | null {
    return this.#downstream
  }

  set downstream(downstream: Downstream | null) {
    this.#downstream = downstream
    if (this.#options.nodes) this.#options.nodes.downstream = downstream
  }

  close(): void {
    this.assignments.close()
    for (const servers of this.java) servers.close()
  }

  get listed(): Upstream['listed'] {
    return this.#options.nodes?.listed
  }

  get tableHomes(): TableHomes | null {
    return this.#options.nodes?.tableHomes ?? null
  }

  get placement(): BeginPlacement | undefined {
    return this.#options.nodes?.placement
  }

  /** The Java servers with this name; undefined for our nodes. */
  #javaAt(name: string | null): JavaUpstream | undefined {
    return this.java.find((servers) => servers.name === name)
  }

  #nameAt(fragment: number): string {
    return this.#at(fragment)?.name ?? NODES
  }

  #fragmentOfJava(servers: JavaUpstream): number {
    return FIRST_JAVA_FRAGMENT + this.java.indexOf(servers)
  }

  #at(fragment: number): JavaUpstream | undefined {
    return this.java[fragment - FIRST_JAVA_FRAGMENT]
  }

  openFragments(client: Client, all = false): readonly number[] {
    const name = this.assignments.upstreamOf(client.transactionServiceGroup)
    const servers = this.#javaAt(name)
    if (servers) return [this.#fragmentOfJava(servers)]
    return name === NODES ? (this.#options.nodes?.openFragments(client, all) ?? []) : []
  }

  /**
   * The address in an XID is a good guess where the transaction began. But several upstreams may use one address:
   * servers in containers often have the same one, or one that another server had before.
   */
  fragmentOf(xid: string, client: Client): number | undefined {
    if (this.hasNodes && xid.length > MAX_XID_LENGTH) return undefined
    if (this.#isInDoubt(xid)) {
      if (this.#misguessed.get(xid)) return NOT_FOUND_YET
      const began = this.javaInUse.filter((servers) => servers.began(xid))
      const isOwn = this.hasNodes && this.#isOwn(xid)
      if (began.length === 1 && !isOwn) return this.#fragmentOfJava(began[0]!)
      return began.length === 0 && isOwn ? undefined : NOT_FOUND_YET
    }
    const name = this.#found.get(xid) ?? this.assignments.upstreamOf(client.transactionServiceGroup)
    const servers = this.#hasChoice ? this.#javaAt(name) : this.java[0]
    return servers && this.#fragmentOfJava(servers)
  }

  get #hasChoice(): boolean {
    return this.#all.length > 1
  }

  /** Whether more than one upstream may have the transaction. A lock query of a local transaction has no XID. */
  #isInDoubt(xid: string): boolean {
    return this.#hasChoice && xid !== '' && xid.length <= MAX_XID_LENGTH && this.#found.get(xid) === undefined
  }

  #isOwn(xid: string): boolean {
    const prefix = prefixOf(xid)
    if (!this.#ownPrefixes.has(prefix) && this.#options.ownPrefixes().includes(prefix)) this.#ownPrefixes.add(prefix)
    return this.#ownPrefixes.has(prefix)
  }

  request(request: LinkRequest): void {
    if (request.fragment === NOT_FOUND_YET) return void this.#find(request)
    if (isLocalLockQuery(request)) return this.#askForLocks(request)
    const type = typeOf(request)
    if (type === GlobalBegin.code) return this.#begin(request)
    if (type === BranchRegister.code && this.#options.record) this.resources.registers(request)
    if (treatmentOf(type) !== 'by-xid' || !this.#isInDoubt(xidOf(request))) return this.#forward(request)
    if (!mayBeGuessed(type)) return void this.#find(request)
    request.keep()
    this.#forward(new GuessedRequest(request, (answer) => void this.#find(request, answer)))
  }

  #forward(request: LinkRequest): void {
    const servers = this.#at(request.fragment)
    if (servers && !keepsInMemory(servers.url.mode) && this.#options.record && typeOf(request) === BranchRegister.code)
      return servers.request(new CheckedRegistration(request, servers, this.assignments))
    const upstream = servers ?? this.#options.nodes
    if (upstream) upstream.request(request)
    else request.refuse('unavailable')
  }

  #askForLocks(query: LinkRequest): void {
    const everywhere = this.#everywhere(query)
    // The query is repeated until all can answer. It must not burden the others meanwhile.
    if (!everywhere.every((fragment) => this.serves(fragment))) return query.refuse('unavailable')
    askEverywhere(query, everywhere, (one) => this.#forward(one))
  }

  /** A fragment of each upstream. */
  #everywhere({ fragment }: LinkRequest): number[] {
    const own = this.#at(fragment) ? 0 : fragment
    return [...this.javaInUse.map((servers) => this.#fragmentOfJava(servers)), ...(this.exists(own) ? [own] : [])]
  }

  /**
   * Every begin passes here just before it is sent, also one that was parked or that is repeated. So none reaches an
   * upstream that its group has left.
   */
  #begin(begin: LinkRequest): void {
    if (!this.#options.record) return this.#forward(this.#hasChoice ? this.#tracked(begin) : begin)
    const group = begin.client.transactionServiceGroup
    const name = this.assignments.upstreamOf(group)
    if (name === null) return this.assignments.hold(begin)
    if (this.#nameAt(begin.fragment) !== name) {
      return begin.refuse(name === NODES || this.#javaAt(name) ? 'moved' : 'unavailable')
    }
    this.assignments.began(group)
    const tracked = this.#tracked(begin, (xid) => {
      this.assignments.answered(group)
      if (xid !== '') this.resources.began(xid, group)
    })
    this.#forward(tracked)
  }

  #tracked(begin: LinkRequest, ended?: (xid: string) => void): TrackedBegin {
    const name = this.#nameAt(begin.fragment)
    return new TrackedBegin(begin, (xid) => {
      if (xid !== '') this.#found.set(xid, name)
      ended?.(xid)
    })
  }

  /**
   * Asks the upstreams for the transaction, and sends the request where it is.
   * @param unknown the answer of the upstream that was guessed. It is valid if no other one has the transaction
   */
  async #find(request: LinkRequest, unknown?: Buffer): Promise<void> {
    request.keep()
    const xid = xidOf(request)
    const guessed = unknown && this.#nameAt(request.fragment)
    const names = [...this.javaInUse.map(({ name }) => name), ...(this.hasNodes ? [NODES] : [])]
    const asked = names.flatMap((name) => (name === guessed ? [] : this.#ask(name, xid)))
    // The first upstream that has the transaction ends the search, because others may be frozen and never answer.
    const name = await Promise.any(asked).catch(({ errors }: AggregateError) =>
      errors.every((answer) => answer === 'unknown') ? null : undefined
    )
    if (name === undefined) {
      // Some upstream did not answer. The request has to be parked for that one, and not be sent to the guessed one
      // again.
      if (unknown) this.#misguessed.set(xid, true)
      return request.refuse(unknown ? 'moved' : 'unavailable')
    }
    if (name === NODES) this.#ownPrefixes.add(prefixOf(xid))
    else this.#javaAt(name)?.learn(xid)
    this.#found.set(xid, name ?? guessed ?? null)
    if (unknown && name === null) request.answer(unknown)
    else request.refuse('moved')
  }

  /** Resolves with the name if that upstream has the transaction, and otherwise rejects with its answer. */
  async #ask(name: string, xid: string): Promise<string> {
    const named = fragmentOf(xid)
    // The nodes may have a fragment that this gateway does not know yet. Any other one finds that out.
    const fragment = named >= 0 && this.exists(named) ? named : 0
    const answer = await findTransaction(this.#javaAt(name) ?? this.#options.nodes!, fragment, xid)
    return answer === 'found' ? name : Promise.reject(answer)
  }

  xidsBy(fragment: number): XidsBy {
    if (fragment === NOT_FOUND_YET) return 'unknown'
    return this.#at(fragment) ? 'server' : 'gateway'
  }

  /**
   * Whether transactions can begin at an upstream. It has to answer a query, because a frozen server still counts as
   * reachable for some seconds.
   */
  async servesAt(name: string): Promise<boolean> {
    const upstream = name === NODES ? this.#options.nodes : this.#javaAt(name)
    if (!upstream) return false
    const answer = findTransaction(upstream, 0, name === NODES ? '' : NO_XID)
    return (await withDeadline(this.#options.runtime, PROBE_TIMEOUT_MS, answer, () => 'no answer')) !== 'no answer'
  }

  /**
   * Why transactions of some groups cannot begin, in words: for example, they were moved to an upstream which this
   * gateway does not have.
   */
  get troubles(): string[] {
    const { trouble, state } = this.assignments
    if (trouble !== '') return [trouble]
    return (state?.places ?? []).flatMap(([group, name]) =>
      name === NODES || this.#javaAt(name) ? [] : `${group} belongs to ${name}, which is not an upstream here`
    )
  }

  nameOf(fragment: number): string | undefined {
    return fragment === NOT_FOUND_YET ? 'any' : this.#at(fragment)?.name
  }

  get mayRollBackOldestFirst(): boolean {
    return this.java.some((upstream) => upstream.mayRollBackOldestFirst)
  }

  serves(fragment: number): boolean {
    // The upstreams that could be reached have been asked, so only the others may know the transaction.
    if (fragment === NOT_FOUND_YET) return this.javaInUse.every((servers) => servers.serves)
    return this.#at(fragment)?.serves ?? this.#options.nodes?.serves(fragment) ?? false
  }

  get reachedAt(): number {
    return Math.max(0, ...this.#all.map(({ reachedAt = 0 }) => reachedAt))
  }

  exists(fragment: number): boolean {
    return this.#options.nodes?.exists(fragment) ?? false
  }

  /** Every RM is known everywhere: a transaction may call RMs whose own transactions begin elsewhere. */
  rmServes(client: Client, resourceIds: readonly string[]): void {
    for (const upstream of this.#all) upstream.rmServes(client, resourceIds)
  }

  rmDrops(client: Client, resourceIds: readonly string[]): void {
    for (const upstream of this.#all) upstream.rmDrops(client, resourceIds)
  }

  clientGone(client: Client): void {
    for (const upstream of this.#all) upstream.clientGone(client)
  }
}
