// Passes Seata's `changeCluster` on from a gateway to a node.

import { PostFailed, postToNode } from '../../../gateway/http/signed-post.ts'
import type { Secret } from '../../../tc-core/base/secrets.ts'
import { type Backend, reachableNodes } from '../../backend/backend-port.ts'
import { CHANGE_TIMEOUT_MS, outcomeUnknown } from './change-timeout.ts'
import { CHANGE_CLUSTER } from './cluster-paths.ts'
import { refusal, type SingleResult } from './results.ts'

/** `list` has the format of Seata's `raftClusterStr`. `by` and `reason` say who wants the change, and why. */
export type ChangeMembers = (list: string, by: string, reason: string) => Promise<SingleResult<null>>

/**
 * Returns a function that tries the nodes in order until one answers, since any node can make the change. Returns null
 * if this backend has no nodes.
 */
export function changeMembersOf(backend: Pick<Backend, 'httpOf' | 'nodes'>, key: Secret): ChangeMembers | null {
  if (!backend.httpOf) return null
  return async (list, by, reason) => {
    const query = new URLSearchParams({ raftClusterStr: list })
    let last = 'no node can be reached'
    let isUnknown = false
    for (const { http } of reachableNodes(backend)) {
      try {
        return await postToNode(http, `${CHANGE_CLUSTER}?${query}`, { by, reason }, key, CHANGE_TIMEOUT_MS)
      } catch (error) {
        const { message, cause } = error as Error
        last = message
        isUnknown ||= !(cause instanceof PostFailed)
      }
    }
    return refusal(isUnknown ? outcomeUnknown(last) : last)
  }
}
