// The nodes of peers are transient: each has a new name at every start. So it leaves the cluster when it stops, and is
// removed when it is gone.
import type { ClusterState } from './cluster-state.ts'

/** The colon avoids clashes, because names that operators choose for nodes have none. */
const PREFIX = 'peer:'

export const transientName = (unique: string) => PREFIX + unique

export const isTransient = (name: string) => name.startsWith(PREFIX)

/** The name of the gateway in the process of a transient node. */
export const gatewayOf = (name: string) => name.slice(PREFIX.length)

/** The one name of a peer, given that of its node or of its gateway. Other names stay. */
export const processOf = (name: string): string => (isTransient(name) ? gatewayOf(name) : name)

/**
 * The most transient members without replicas that a new peer leaves in the cluster if it finds none of them running.
 */
export const MAX_LEFTOVERS = 16

/**
 * The oldest transient members without replicas, beyond `MAX_LEFTOVERS`. In a crash loop, no peer lives long enough to
 * prove that another is gone. These members can be removed without proof: they hold nothing, and one that runs after
 * all joins again.
 */
export function leftoversIn(state: ClusterState): string[] {
  const holders = new Set([...state.placement.values()].flat())
  return [...state.members.keys()].filter((name) => isTransient(name) && !holders.has(name)).slice(0, -MAX_LEFTOVERS)
}
