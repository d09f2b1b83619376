// Decides whether a node may serve: a pure function of what the node knows. reachability.ts collects the facts.

export interface StandingView {
  /** The cluster works on other data than this node: see other-data.ts. */
  readonly hasOtherData: boolean
  /**
   * Whether a running member without a link to this node has a higher rank. `lastingly`: for longer than it takes to
   * dial.
   */
  readonly outranked: 'no' | 'briefly' | 'lastingly'
  /** Nothing links to this node, and the store has not shown yet whether the other members run. */
  readonly mayBeOutranked: boolean
  /** This node is a peer that the cluster log does not name. */
  readonly isRemoved: boolean
  /** A member may be running unseen, or has records that this node lacks: see seniority.ts and newcomers.ts. */
  readonly awaitsMembers: boolean
}

export interface Standing {
  /**
   * Whether the node may claim leads, may only keep its own, or steps aside: it releases them and its heartbeat stops.
   */
  readonly leads: 'claim' | 'keep' | 'release'
  /** Whether the node may join again, and may take the silence of other members for their end. */
  readonly changesMembers: boolean
}

/** The first case that applies counts. */
export function standingOf({
  hasOtherData,
  outranked,
  mayBeOutranked,
  isRemoved,
  awaitsMembers
}: StandingView): Standing {
  if (hasOtherData) return { leads: 'release', changesMembers: false }
  // No node dials a peer that was removed, so missing links must not keep that peer from joining again.
  if (outranked === 'lastingly') return { leads: 'release', changesMembers: isRemoved && !awaitsMembers }
  if (awaitsMembers) return { leads: 'keep', changesMembers: false }
  if (outranked === 'briefly' || mayBeOutranked) return { leads: 'keep', changesMembers: true }
  return { leads: 'claim', changesMembers: true }
}
