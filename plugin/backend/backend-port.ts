// The interface between a gateway and its backend: a local node, a cluster, or Java servers.

import type { FastifyPluginAsync } from 'fastify'
import type { Metadata } from '../../gateway/discovery/metadata.ts'
import type { Gateway, GatewayOptions } from '../../gateway/gateway.ts'
import type { JavaServerState } from '../../gateway/java/java-upstream.ts'
import type { LinkState } from '../../gateway/nodes/links.ts'
import type { ClusterOperationsOptions } from '../../gateway/operations/cluster-operations.ts'
import type { JavaTransactions } from '../../gateway/operations/java-transactions.ts'
import type { Operations } from '../../gateway/operations/operations.ts'
import type { Logger } from '../../tc-core/base/logger.ts'
import type { Runtime } from '../../tc-core/base/runtime.ts'
import type { GatewayAddress, Upstream } from '../../tc-core/link/contract.ts'
import type { GroupRecord } from '../../tc-core/link/group-state.ts'
import type { MissingReplicas } from '../../tc-core/link/link-frames.ts'
import type { NodeHealth } from '../../tc-core/node/single-node.ts'
import type { DatabaseUses } from '../../tc-core/replica/common/database-uses.ts'
import type { EndedAttempts } from '../../tc-core/telemetry/ended-attempts.ts'
import type { Family } from '../../tc-core/telemetry/metrics.ts'
import type { Config } from '../config/config.ts'
import type { HttpAddress } from '../http/http-address.ts'
import type { AtGateway } from '../problems/finding.ts'
import type { Keys } from '../security/access/keys.ts'
import type { LogoutPlaces } from '../security/access/shared-logouts.ts'
import type { RouteRecorders } from './change.ts'

/** The health of a gateway's links to nodes. */
export interface ClusterHealth {
  readonly ok: boolean
  /** The id of the store; empty until a node has been reached. */
  readonly storeId: string
  readonly nodes: readonly LinkState[]
  readonly fragments: readonly { readonly fragment: number; readonly leader: string | null }[]
  /** Fragments with too few replicas. */
  readonly missingReplicas: readonly MissingReplicas[]
  /** How many routes the periodic check found wrong and corrected. */
  readonly routesCorrected: number
}

/** The state of Java servers in `/health/detail`. */
export interface JavaHealth {
  readonly upstream: string
  /** Whether requests can be sent to these servers now. */
  readonly serves: boolean
  /** The transaction groups that belong to these servers. If empty, they get all groups that no other upstream has. */
  readonly groups: readonly string[]
  readonly servers: readonly JavaServerState[]
}

export interface BackendOptions {
  readonly config: Config
  readonly logger: Logger
  readonly metadata: Metadata
  readonly keys: Keys
}

export interface Backend {
  /** Set only in a peer, whose gateway shares its findings with the node through this object. */
  readonly atGateway?: AtGateway | undefined
  /** Replaces the usual construction of the gateway. Only in a peer. */
  readonly createGateway?: ((options: GatewayOptions) => Gateway) | undefined
  /** The name of this gateway. */
  readonly name: string
  readonly upstream: Upstream
  /** All gateways of the cluster. */
  gateways(): readonly GatewayAddress[]
  /** The store or the configured nodes, as a text for display. */
  readonly store: string
  /** Returns the address of a node's HTTP server. The field is null if there are no nodes in other processes. */
  readonly httpOf: ((node: string) => string | undefined) | null
  readonly families: readonly Family[]
  readonly logoutStore: LogoutPlaces['store']
  /** What operators can see and do. Default: ClusterOperations, which knows only our own nodes. */
  operations?(options: ClusterOperationsOptions): Operations
  /** One list for each upstream of Java servers. */
  readonly javaTransactions?: readonly JavaTransactions[]
  /** The node in this process; null if there is none. */
  readonly local: {
    readonly health: NodeHealth
    readonly attempts: EndedAttempts
    readonly databases: DatabaseUses
  } | null
  /** The nodes in other processes. */
  nodes(): readonly (LinkState & { readonly http: string | undefined })[]
  leaders(): ClusterHealth['fragments']
  /** The version of the protocol between our processes; null if there is no cluster. */
  protocol(): number | null
  /** The upstream of each transaction group that was moved, if groups can move. */
  movedGroups?(): Map<string, string> | null
  readonly routes?: FastifyPluginAsync<RouteRecorders> | undefined
  /** Tells the backend where the gateway's HTTP routes are. Called before `start`, and again when the app listens. */
  join?(http: HttpAddress): void
  /** Opens the store, if there is one. */
  open(): Promise<void>
  /** Resolves when the backend serves, or is found to be unable to: see `health`. This may take any time. */
  start(): Promise<void>
  /** Tells clients where to connect: `host:port` for Seata's protocol and for HTTP. See GatewayAddress for the rest. */
  announce(transaction: string, control: string, direct?: string, external?: string): void
  /** Sends clients to other gateways. */
  withdraw(): void
  /** Waits up to `ms` for requests in flight. */
  stop(ms: number): Promise<void>
  /** What is wrong, in words. */
  troubles(): string[]
  /** The troubles that concern Java servers. */
  upstreamTroubles?(): string[]
  /** The names of other gateways that have no Java servers, while this one uses some. */
  withoutUpstream?(): string[]
  /** Whether the troubles concern only some stores of the cluster, so that the gateway is ready in spite of them. */
  isDegraded?(): boolean
  /** Whether the troubles would be the same at every other gateway, so that clients may as well use this one. */
  servesAnyway?(): boolean
  /** Says why the gateway takes no clients; see GatewayOptions. Probes, registries and discovery follow it too. */
  readonly whyNoClients?: (() => string | null) | undefined
  /** Says why the node in this process waits for its store to become durable. No transaction begins meanwhile. */
  readonly whyNotDurable?: (() => string | null) | undefined
  /**
   * Whether this gateway begins no transactions while another one does. It then stays out of registries and discovery.
   * If none does, it enters them, because services must find it to finish their open transactions.
   */
  readonly leavesClientsToOthers?: (() => boolean) | undefined
  /** Makes the server of the Seata port, if the backend takes some of its connections. */
  readonly seataServer?: Runtime['server'] | undefined
  health(): NodeHealth | ClusterHealth
}

/** Our own nodes, in this process or in a cluster. */
export interface NodesBackend extends Backend {
  readonly record: GroupRecord
}

export function reachableNodes(backend: Pick<Backend, 'nodes'>): { name: string; http: string }[] {
  return backend.nodes().flatMap(({ node, up, http }) => (up && http ? { name: node, http } : []))
}
