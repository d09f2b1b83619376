// What a node of a cluster is made from: its options, and the parts that cluster-node.ts lists.
import type { Runtime } from '../base/runtime.ts'
import type { Secret } from '../base/secrets.ts'
import type { Automation } from '../cluster/automation/automation.ts'
import type { AutomationRule } from '../cluster/automation/rule.ts'
import type { Replicas } from '../cluster/leadership/replicas.ts'
import type { StorePaths } from '../cluster/leadership/store-paths.ts'
import type { ClusterFollower } from '../cluster/metadata/cluster-follower.ts'
import type { ClusterLog } from '../cluster/metadata/cluster-log.ts'
import type { PlacementRules } from '../cluster/metadata/placement.ts'
import type { Gateways } from '../cluster/neighbors/gateways.ts'
import type { Newcomers } from '../cluster/neighbors/newcomers.ts'
import type { Notices } from '../cluster/neighbors/notices.ts'
import type { OtherData } from '../cluster/neighbors/other-data.ts'
import type { Peers } from '../cluster/neighbors/peers.ts'
import type { Reachability } from '../cluster/neighbors/reachability.ts'
import type { RmDirectory } from '../cluster/neighbors/rm-directory.ts'
import type { StoreHeartbeat } from '../cluster/neighbors/store-heartbeat.ts'
import type { Strangers } from '../cluster/neighbors/strangers.ts'
import type { Stores } from '../cluster/stores/stores.ts'
import type { Protocol } from '../link/protocol.ts'
import type { ReplicaOptions } from '../replica/common/replica-options.ts'
import type { Storage } from '../storage/common/port.ts'
import type { Crowding } from '../telemetry/memory.ts'
import type { NodeOptions, ReplicaFactory } from './replica-factory.ts'

export interface ClusterNodeOptions extends NodeOptions, Pick<ReplicaOptions, 'historySettings'> {
  /** The name was generated, not chosen by an operator: see default-name.ts. */
  readonly hasDefaultName?: boolean
  /** The first store, which has the cluster log. */
  readonly storage: Storage
  /** Further stores, in any order. */
  readonly stores?: readonly Storage[]
  /** The address on which the node accepts links from gateways and other nodes. */
  readonly host: string
  readonly port: number
  /** `host:port` that others use to connect. Default: the address on which it listens. */
  readonly advertise?: string
  readonly rules: PlacementRules
  /** A learner follows every fragment and never leads. */
  readonly learner?: boolean
  /** The shared secret of the cluster's processes. Without it, links are accepted from anybody. */
  readonly key?: Secret
  /** Another key that is accepted too, while the cluster changes its key. */
  readonly acceptedKey?: string
  /** The key comes from the store, so only peers have it. */
  readonly hasStoredKey?: boolean
  /**
   * How much of the time since the last call this process was at work (percent). Default: nothing is known about it.
   */
  readonly busy?: () => number
  /** Like `busy`, but without the time in which the process waited for a core. Default: it never waits. */
  readonly cpu?: () => number
  /** The CPU limit of the process, to which `cpu` refers if the limit is below one core. Default: none. */
  readonly cores?: () => number
  /** How much of the memory the app itself takes. Default: as measured in this process. */
  readonly crowding?: () => Crowding
  /** Only for tests: the newest protocol that this node supports. */
  readonly newestProtocol?: number
  /** Only for tests: replaces all rules of the automation. */
  readonly automationRules?: readonly AutomationRule[]
}

export interface Assembly {
  readonly options: ClusterNodeOptions
  readonly runtime: Runtime
  readonly factory: ReplicaFactory
  readonly protocol: Protocol
  readonly cluster: ClusterFollower
  readonly log: ClusterLog
  readonly stores: Stores
  readonly paths: StorePaths
  readonly heartbeats: StoreHeartbeat
  readonly replicas: Replicas
  readonly peers: Peers
  readonly gateways: Gateways
  readonly directory: RmDirectory
  readonly reachability: Reachability
  readonly otherData: OtherData
  readonly strangers: Strangers
  readonly newcomers: Newcomers
  readonly notices: Notices
  readonly automation: Automation
  isClosed(): boolean
}
