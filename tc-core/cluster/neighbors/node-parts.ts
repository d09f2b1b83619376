// The parts of a node through which its commands and its automation see and change the cluster.
import type { Clock } from '../../base/runtime.ts'
import type { ClusterFollower } from '../metadata/cluster-follower.ts'
import type { PlacementRules } from '../metadata/placement.ts'
import type { Peers } from './peers.ts'
import type { StoreHeartbeat } from './store-heartbeat.ts'

export interface NodeParts {
  /** The name of this node. */
  readonly name: string
  readonly rules: PlacementRules
  readonly clock: Clock
  readonly cluster: ClusterFollower
  readonly peers: Peers
  readonly heartbeats: StoreHeartbeat
}
