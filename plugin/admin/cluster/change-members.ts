// Passes Seata's `changeCluster` on from a gateway to a node.
import { postToNode } from '../../../gateway/http/signed-post.ts'
import { type Backend, reachableNodes } from '../../backend/backend-port.ts'
import { CHANGE_CLUSTER } from './cluster-paths.ts'
import { refusal, type SingleResult } from './results.ts'

/** `list` as Seata has it in `raftClusterStr`; `by` wants it, for `reason`. */
export type ChangeMembers = (list: string, by: string, reason: string) => Promise<SingleResult<null>>

/** Longer than a node waits until another one is empty. */
const REQUEST_TIMEOUT_MS = 30_000

/** Any node can do it. If one does not answer, the next one continues. Null if there are no nodes to ask. */
export function changeMembersOf(backend: Pick<Backend, 'httpOf' | 'nodes'>, key: string): ChangeMembers | null {
  if (!backend.httpOf) return null
  return async (list, by, reason) => {
    const query = new URLSearchParams({ raftClusterStr: list })
    let last = 'no node can be reached'
    for (const { http } of reachableNodes(backend)) {
      try {
        return await postToNode(http, `${CHANGE_CLUSTER}?${query}`, { by, reason }, key, REQUEST_TIMEOUT_MS)
      } catch (error) {
        last = (error as Error).message
      }
    }
    return refusal(last)
  }
}
