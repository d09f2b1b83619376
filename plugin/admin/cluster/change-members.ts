// Passes Seata's `changeCluster` on from a gateway to a node.
import { postToNode } from '../../../gateway/http/signed-post.ts'
import type { Backend } from '../../backend/backend-port.ts'
import { CHANGE_CLUSTER } from './cluster-paths.ts'
import { refusal, type SingleResult } from './results.ts'

/** `list` as Seata has it in `raftClusterStr`; `by` wants it, for `reason`. */
export type ChangeMembers = (list: string, by: string, reason: string) => Promise<SingleResult<null>>

/** Longer than a node waits until another one is empty. */
const ANSWER_MS = 30_000

/** Any node can do it. If one does not answer, the next one continues. Null if there are no nodes to ask. */
export function changeMembersOf(
  { httpOf, health }: Pick<Backend, 'httpOf' | 'health'>,
  key: string
): ChangeMembers | null {
  if (!httpOf) return null
  const nodes = () => {
    const state = health()
    return 'nodes' in state ? state.nodes.flatMap(({ node, up }) => (up && httpOf(node)) || []) : []
  }
  return async (list, by, reason) => {
    const query = new URLSearchParams({ raftClusterStr: list })
    let last = 'no node can be reached'
    for (const http of nodes()) {
      try {
        return await postToNode(http, `${CHANGE_CLUSTER}?${query}`, { by, reason }, key, ANSWER_MS)
      } catch (error) {
        last = (error as Error).message
      }
    }
    return refusal(last)
  }
}
