// What a node of a cluster is given, and what it reports about itself.
import type { Audit } from '../base/audit.ts'
import type { Logger } from '../base/logger.ts'
import type { Runtime } from '../base/runtime.ts'
import type { AutomationRule } from '../cluster/automation/rule.ts'
import type { Member } from '../cluster/metadata/cluster-state.ts'
import type { PlacementRules } from '../cluster/metadata/placement.ts'
import type { Settings } from '../core/step/settings.ts'
import type { MissingReplicas } from '../link/link-frames.ts'
import type { FragmentHealth } from '../replica/common/fragment-health.ts'
import type { NodeMetrics } from '../replica/common/metrics.ts'
import type { ReplicaOptions, SnapshotPolicy } from '../replica/common/replica-options.ts'
import type { Rule } from '../replication/rules.ts'
import type { Storage } from '../storage/common/port.ts'
import type { Tracing } from '../telemetry/tracing.ts'

export interface ClusterNodeOptions extends Pick<ReplicaOptions, 'historySettings'> {
  readonly cluster: string
  /** Unique in the cluster, and the same after a restart. */
  readonly name: string
  /** Nobody has chosen the name: see default-name.ts. */
  readonly hasDefaultName?: boolean
  readonly storage: Storage
  /** If not empty, the node does not start with a store that has another id. */
  readonly storeId?: string
  /** The address on which it accepts links from gateways and other nodes. */
  readonly host: string
  readonly port: number
  /** `host:port` that others use to connect. Default: the address on which it listens. */
  readonly advertise?: string
  readonly rules: PlacementRules
  /** A learner follows every fragment and never leads. */
  readonly learner?: boolean
  /** The shared secret of the cluster's processes. Without it, links are accepted from anybody. */
  readonly key?: string
  /** Another key that is accepted too, while the cluster changes its key. */
  readonly acceptedKey?: string
  readonly settings?: Partial<Settings>
  readonly snapshots?: Partial<SnapshotPolicy>
  readonly logger: Logger
  /** Is told of refused links, and of requests that an application may not make. */
  readonly audit?: Audit
  readonly runtime?: Runtime
  /** Default: tracing is off. */
  readonly tracing?: Tracing | undefined
  readonly metrics?: NodeMetrics | undefined
  /** Appends that a leader may have in flight, at most WINDOW. */
  readonly inflight?: number
  /** How much of the time since the last call this process was at work (percent). Default: nothing is known about it. */
  readonly busy?: () => number
  /** Only for tests: a rule of the log to break. */
  readonly without?: Rule
  /** Only for tests: the newest protocol that this node supports. */
  readonly newestProtocol?: number
  /** Only for tests: instead of all rules of the automation. */
  readonly automationRules?: readonly AutomationRule[]
}

export interface ClusterNodeHealth {
  readonly name: string
  readonly store: string
  /** Empty until the store has been read. */
  readonly storeId: string
  /** Why the node as a whole does not work; null when it does. */
  readonly trouble: string | null
  /** The protocol that the cluster uses, and the newest one that this node supports. */
  readonly protocol: { readonly inUse: number; readonly newest: number }
  readonly members: readonly (Member & { readonly up: boolean })[]
  readonly gateways: readonly string[]
  readonly fragments: readonly FragmentHealth[]
  /** The fragments of the whole cluster that have fewer replicas than they should, as this node sees it. */
  readonly missingReplicas: readonly MissingReplicas[]
}
