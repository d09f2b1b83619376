// Checks that the data in a node's folder belongs to the etcd cluster that the node joins. Otherwise its member would
// serve as a second store, and the same row locks could be granted twice.
import type { Answer } from './members.ts'

export interface OwnMember {
  readonly cluster: string
  readonly id: string
  /** Whether the member is the only one of its cluster, and so serves without others. */
  readonly isAlone: boolean
}

/**
 * Returns why the node must not use its etcd, or null if it may.
 * @param expected the id of the cluster that the node has used before
 * @param answers the answers of the other nodes. Unless this member is alone, one node with wrong data does not keep it
 * from starting
 */
export function foreignData(own: OwnMember, expected: string | undefined, answers: readonly Answer[]): string | null {
  if (expected && own.cluster !== expected)
    return `it has data of the etcd cluster ${own.cluster}, and this node belongs to ${expected}`
  const others = answers.filter((answer) => answer !== null && 'list' in answer)
  // A rescue keeps the id of the cluster.
  const foreign = others.filter(
    ({ cluster, list }) => cluster !== own.cluster || (own.isAlone && list.every(({ ID }) => ID !== own.id))
  )
  const agreeing = own.isAlone ? 0 : others.length - foreign.length + 1
  if (foreign.length <= agreeing) return null
  return `it has data of another etcd cluster than that of ${foreign[0]!.list.map(({ name }) => name).join(', ')}`
}
