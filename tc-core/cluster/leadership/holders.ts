// Which nodes hold a replica that has caught up, and which fragments have too few of them.
import type { MissingReplicas } from '../../link/link-frames.ts'
import type { Replica } from '../../replica/replica.ts'
import type { ClusterState } from '../metadata/cluster-state.ts'
import { type PlacementRules, replicasIn } from '../metadata/placement.ts'
import type { Peers } from '../neighbors/peers.ts'
import type { StoreHeartbeat } from '../neighbors/store-heartbeat.ts'

/**
 * A replica with at most this lag has caught up (records). Under load, thousands are written between two announcements
 * of a position.
 */
const MAX_LAG_RECORDS = 512

export interface HoldersOptions {
  readonly name: string
  readonly cluster: ClusterState
  readonly rules: PlacementRules
  readonly peers: Peers
  readonly heartbeats: StoreHeartbeat
  /** This node's replica of a fragment. */
  own(fragment: number): Replica | undefined
}

export class Holders {
  readonly #options: HoldersOptions

  constructor(options: HoldersOptions) {
    this.#options = options
  }

  /** Whether the nodes on which a fragment is placed have caught up, except those that have died. */
  isHeldElsewhere(fragment: number): boolean {
    const { cluster, peers, heartbeats } = this.#options
    const nodes = cluster.candidatesOf(fragment)
    const holders = this.of(fragment)
    const isLost = (node: string) => peers.get(node)?.dead !== false || heartbeats.state(node) === 'still'
    return nodes.some((node) => holders.includes(node)) && nodes.every((node) => holders.includes(node) || isLost(node))
  }

  /** The living nodes whose replica of a fragment has caught up. */
  of(fragment: number): string[] {
    const { name, peers } = this.#options
    const marks = new Map<string, number>()
    const own = this.#options.own(fragment)
    if (own?.role === 'follower' || own?.role === 'leader') marks.set(name, own.index)
    for (const peer of peers.all) {
      const mark = peer.alive ? peer.follows.get(fragment) : undefined
      if (mark !== undefined) marks.set(peer.name, mark)
    }
    const end = Math.max(...marks.values())
    return [...marks].flatMap(([node, mark]) => (end - mark <= MAX_LAG_RECORDS ? node : []))
  }

  /** The fragments of the whole cluster that have fewer replicas than they should, as this node sees it. */
  get missing(): MissingReplicas[] {
    const { cluster, rules } = this.#options
    return missingReplicas(cluster, replicasIn(cluster, rules), (fragment) => this.of(fragment))
  }

  /** Whether another node follows the fragment and has caught up with this one. */
  hasCaughtUp(node: string, fragment: number, own: Replica): boolean {
    const { peers, cluster } = this.#options
    const peer = peers.get(node)
    const mark = peer?.isReady(cluster.stores.of(fragment)) ? peer.follows.get(fragment) : undefined
    return mark !== undefined && own.index - mark <= MAX_LAG_RECORDS
  }
}

/**
 * @param replicas how many each fragment should have, if there are as many nodes
 * @param holders the living nodes whose replica of a fragment has caught up
 */
export function missingReplicas(
  state: ClusterState,
  replicas: number,
  holders: (fragment: number) => readonly string[]
): MissingReplicas[] {
  // A replaced node counts: it is missing until it returns or is removed.
  const wants = Math.min(replicas, state.named('member').length + state.named('replaced').length)
  const learners = state.named('learner')
  return Array.from({ length: state.total }, (_, fragment) => {
    const has = holders(fragment).filter((node) => !learners.includes(node)).length
    return { fragment, has, wants }
  }).filter(({ has }) => has < wants)
}
