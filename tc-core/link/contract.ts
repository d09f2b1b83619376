// The contract between gateways and nodes: requests go up, phase-two calls go down. In one process these are plain
// method calls; between processes, links carry them.

import type { Dialect } from '../base/fields.ts'
import type { ListedNames } from '../base/transaction-names.ts'
import type { KindHome } from '../homes/kinds.ts'
import type { TableHomes } from '../homes/table-homes.ts'

/** A client connection with the data of its registration. */
export interface Client {
  readonly applicationId: string
  readonly transactionServiceGroup: string
  /** `applicationId:ip:port`. Phase two of a branch looks for this connection first. */
  readonly clientId: string
  /** The client's version as a number, see wire/messages/version.ts. */
  readonly version: number
}

/**
 * A request to the leader of its fragment, and the way back for its answer. Exactly one of `answer` and `refuse` is
 * called, once.
 */
export interface LinkRequest {
  readonly client: Client
  readonly fragment: number
  /** Encoding of the body and of the answer: dialect and serializer. */
  readonly dialect: Dialect
  readonly codec: number
  /** The body is `bytes[start, end)`. It is valid only while `Upstream.request` runs. */
  readonly bytes: Buffer
  readonly start: number
  readonly end: number
  /** For GlobalBegin: the XID that the gateway proposes. */
  readonly proposed: string
  /** Stays the same when the request is sent again. Unique across all gateways. */
  readonly idempotencyKey: bigint
  /** The request was sent before and may have been executed. */
  readonly isRetry: boolean
  /**
   * How long the request had waited at the gateway when it was sent this time (ms). The client's timeout keeps running,
   * wherever the request is sent.
   */
  readonly waited: number
  /** Load control may delay this begin: no other answer waits for it, and its gateway is not stopping. */
  readonly mayWait?: boolean
  /** For BranchRegister: the client calls this TCC action, and does not offer it. See remote-actions.ts in the core. */
  readonly isRemoteAction?: boolean
  /** The client is gone, so an answer would not reach it. */
  readonly isAbandoned?: boolean
  /** The traceparent of the span that this request belongs to. Empty or undefined: the request is not traced. */
  readonly trace?: string
  /**
   * For GlobalBegin: the traceparent that the client sent; the transaction belongs to that trace. Empty or undefined:
   * the client sent none.
   */
  readonly origin?: string
  /** The span in `trace` is the request's own, because the request has made no hop. */
  readonly isDirect?: boolean
  /** Called when the request is sent to this node or server: a hop in its trace. */
  hop?(node: string): void
  /** Called when a begin has waited within the gateway: a step in its trace. */
  delayed?(wait: BeginWait): void
  /** Gives the body memory of its own. To be called by an upstream that holds the request for later. */
  keep(): void
  /** Takes a complete body, which is valid only during the call. */
  answer(body: Buffer): void
  refuse(reason: Refusal): void
}

/**
 * A begin has waited for `ms`, because only `limit` transactions could run at once. `row` is the hot one, as
 * `table:key`.
 */
export interface BeginWait {
  readonly ms: number
  readonly limit: number
  readonly row: string
}

/**
 * Why a request was not answered:
 * - `xid-taken`: the gateway has to propose another XID.
 * - `unavailable`: no node serves the fragment. The request was not executed.
 * - `lost`: the leader was replaced. The request may have been executed.
 * - `uncertain`: like `lost`, but the request must not be repeated.
 * - `moved`: the request was not executed, and its transaction belongs to another fragment now.
 * - `full`: the fragment takes no more transactions, so the begin goes to another one.
 *
 * Links send the index in this list (see link-frames.ts), so the order must not change. Nodes never give `uncertain`
 * and `full`.
 */
export const REFUSALS = ['xid-taken', 'unavailable', 'lost', 'uncertain', 'moved', 'full'] as const
export type Refusal = (typeof REFUSALS)[number]

/** A phase-two request to an RM. */
export interface BranchCall {
  readonly id: number
  readonly kind: 'commit' | 'rollback'
  readonly xid: string
  readonly branchId: bigint
  readonly branchType: number
  readonly resourceId: string
  /** Client id of the connection that registered the branch, or that of the provider of a remote action. */
  readonly clientId: string
  readonly applicationData: string
  /**
   * Any application that registered the resource may carry out the call, not only the one that registered the branch.
   */
  readonly anyApplication: boolean
  /** After this time, the leader no longer waits for the answer (ms). */
  readonly timeout: number
  /**
   * Traceparent, see LinkRequest.trace. Undefined with a `node` that does not trace: then the gateway decides about it.
   */
  readonly trace?: string
  /** The calling node, or the address of the calling server. Undefined if the caller is in this process. */
  readonly node?: string
}

export const MAX_MESSAGE_BYTES = 400

/**
 * `not-connected`: no matching connection. `no-answer`: the call was sent, or may have been, and the RM gave no valid
 * answer.
 */
export const CALL_FAILURES = ['not-connected', 'no-answer'] as const
export type CallFailure = (typeof CALL_FAILURES)[number]

/** The result of a call: the RM's branch status, or the reason why there is none. */
export type CallOutcome = number | CallFailure

/** The addresses of a gateway for clients, `host:port` each: `transaction` for Seata's protocol, `control` for HTTP. */
export interface GatewayAddress {
  readonly name: string
  readonly transaction: string
  readonly control: string
  /** Where the gateway's HTTP server listens, if `control` is another address, such as that of a load balancer. */
  readonly direct?: string
  /** See the option `externalAddresses`. */
  readonly external?: string
}

/** A gateway without the API announces the port 0 in `direct`, which nodes of earlier versions also pass on. */
export const servesApi = ({ direct }: GatewayAddress): boolean => !direct?.endsWith(':0')

/** Prefers the gateway's own address to that of a load balancer. */
export const httpAddressOf = (place: GatewayAddress): string => (servesApi(place) && place.direct) || place.control

/**
 * Where a gateway forwards requests: to the nodes of this product, in the same process or over links, or to Java
 * servers. A fragment is any place that serves its own transactions.
 */
export interface Upstream {
  request(request: LinkRequest): void
  /** The RM connection serves these resources from now on. */
  rmServes(client: Client, resourceIds: readonly string[]): void
  rmDrops(client: Client, resourceIds: readonly string[]): void
  /** The client's connection was closed. */
  clientGone(client: Client): void
  /**
   * The fragments that accept new transactions of this client. Nearly full ones are left out if others have capacity,
   * unless `all` is set.
   */
  openFragments(client: Client, all?: boolean): readonly number[]
  /** Missing if all fragments are equally close. */
  readonly placement?: BeginPlacement | undefined
  /** Missing if there are only our nodes. */
  readonly javaServers?: JavaServerRouting
  /** Whether the fragment has a leader now. The gateway parks requests for a fragment that is not served. */
  serves(fragment: number): boolean
  /**
   * When a node that had been out of reach was last reached again (steady ms). It may be starting, and then its
   * fragments will be served soon.
   */
  readonly reachedAt?: number
  /** Whether this is a fragment of our nodes. */
  exists(fragment: number): boolean
  /** Finds the home of a table's rows. Null if the layout is not known yet, or if there is only one fragment. */
  readonly tableHomes: TableHomes | null
  /** The names under load control at our nodes, and the number of fragments that the cluster was created with. */
  readonly listed?: { readonly names: ListedNames; readonly fragments: number } | undefined
  /** Set by the gateway. */
  downstream: Downstream | null
}

/** A fragment with twice the weight gets twice as many begins. */
export type WeightedFragments = readonly (readonly [fragment: number, weight: number, node: string])[]

/** Where a gateway of a cluster best begins transactions. */
export interface BeginPlacement {
  /** The open fragments in which this gateway prefers to begin. */
  readonly closest: WeightedFragments
  /** Those of the `closest` fragments that guard rows of spread tables. */
  readonly closestHomes: WeightedFragments
  /**
   * Whether the next transaction that would best begin in this fragment should really begin there. Fewer do while its
   * leader is much busier than others.
   * @param waiting the number of requests that wait for an answer
   */
  takes(fragment: number, waiting: number): boolean
}

/** Who chooses the XIDs of new transactions. */
export type XidsBy = 'gateway' | 'server' | 'unknown'

/** What a gateway has to ask if some fragments are Java servers. */
export interface JavaServerRouting {
  /** A server may have this bug of Seata 2.0.0. */
  readonly mayRollBackOldestFirst: boolean
  /** The fragment that serves a transaction of this client. Undefined if the XID names it, see wire/xid.ts. */
  fragmentOf(xid: string, client: Client): number | undefined
  /**
   * Who creates the XIDs of a fragment's transactions: the gateway, which proposes one with the begin, or the server,
   * whose answer contains it. `unknown`: it is still to be found out where the transaction is served.
   */
  xidsBy(fragment: number): XidsBy
  /** The name that operators see, if the fragment has another one than its number. */
  nameOf(fragment: number): string | undefined
}

/**
 * A node in the process of a gateway. Ordinary requests reach it directly, without being encoded. Everything else goes
 * over their link.
 */
export interface OwnNode {
  /** It is the node of a peer, and has a new name at each start. */
  readonly isTransient?: boolean
  readonly name: string
  /**
   * Takes a request directly. False: it has to go over the link, so that its answer stays in order with the news of
   * leaders and fragments.
   */
  takes(request: LinkRequest): boolean
}

/**
 * Takes the outcome of a call, and what the RM says of a failure, with at most MAX_MESSAGE_BYTES. It returns false if
 * the caller has ended in the meantime.
 */
export type CallDone = (outcome: CallOutcome, text?: string) => unknown

/** What is known about the RMs that are connected now. */
export interface ConnectedRms {
  /** The ids of the applications that have registered the resource. */
  applicationsOffering(resourceId: string): readonly string[]
}

/** Delivers phase-two calls to the RMs. */
export interface Callee extends ConnectedRms {
  /** Delivers a call to a matching RM. `done` is called once, possibly very late. */
  call(call: BranchCall, done: CallDone): void
}

/** What nodes expect of a gateway. */
export interface Downstream extends Callee {
  /** A fragment is now served, or no longer served. */
  servingChanged(fragment: number): void
  /** The set of fragments changed, or the set of those that accept new transactions. */
  fragmentsChanged(): void
  /** Learns from leaders where transactions of some kinds lock their rows. */
  readonly begins?: { learnHomes(kinds: readonly KindHome[]): void }
}
