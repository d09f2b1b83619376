// Finds the fragments that have fewer replicas than the cluster wants.
import type { MissingReplicas } from '../../link/link-frames.ts'
import type { ClusterState } from './cluster-state.ts'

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
