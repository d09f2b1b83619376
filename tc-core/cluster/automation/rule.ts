// What a rule of the automation gets and returns. Every node applies the same rules, and the cluster log decides who
// was first.

import type { FragmentLoad } from '../../link/link-frames.ts'
import type { Crowding } from '../../telemetry/memory.ts'
import type { ClusterEffect, ClusterEvent, ClusterState } from '../metadata/cluster-state.ts'
import type { PlacementRules } from '../metadata/placement.ts'

/** What a node has seen of the cluster at one moment. */
export interface Sample {
  readonly me: string
  /** A clock for durations (ms). */
  readonly now: number
  /** The members that this node does not hear, and for how long (ms). They may still be alive. */
  readonly silent: ReadonlyMap<string, number>
  /** The members that certainly give no sign of life, neither over a link nor in the store, and for how long (ms). */
  readonly lost: ReadonlyMap<string, number>
  /** The members that are in a crash loop. */
  readonly crashing?: readonly string[]
  /** How long this node has been a member (ms). */
  readonly uptime?: number
  /** This peer has stepped aside for others that it has never reached. */
  readonly isOutsider?: boolean
  /** How short of memory this node is because of the app in which it runs. */
  readonly crowding?: Crowding
  /** See neighbors/standing.ts. Default: true. */
  readonly changesMembers?: boolean
  /** By fragment, as its leader reports it. Fragments without a leader are missing. */
  readonly loads: ReadonlyMap<number, FragmentLoad & { readonly leader: string }>
}

export interface Proposal {
  readonly effects: readonly ClusterEffect[]
  /** What the cluster's events show: what is done, to whom, and why. */
  readonly event: Pick<ClusterEvent, 'event' | 'subject' | 'text'>
}

export interface AutomationRule {
  /** The rule is about nodes and not about load, so it is asked every second, and not only when the load is sampled. */
  readonly isUrgent?: boolean
  /** Called once for each sample. */
  observe(sample: Sample, state: ClusterState): void
  /**
   * What should be changed now; null: nothing. Called again with a newer state if another node has changed the cluster
   * meanwhile. If that node has done the same, there is nothing left to do. So this depends only on the state and on
   * what was observed, and changes nothing in the rule.
   */
  propose(state: ClusterState, rules: PlacementRules): Proposal | null
}
