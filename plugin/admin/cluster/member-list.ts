// The list of members in Seata's `POST /metadata/v1/changeCluster?raftClusterStr=`, as jraft writes it:
// `host:port,host:port/learner`.
import type { ListedNode } from '../../../tc-core/cluster/admin/adapt-members.ts'

/** jraft allows an index and a priority after the port. */
const MEMBER = /^((?:\[[^\]\s]+\]|[^\s:/[\]]+):\d{1,5})(?::-?\d+){0,2}(\/learner)?$/

/** Parses the list. If it is malformed, returns the error message instead. */
export function readMembers(text: string): readonly ListedNode[] | string {
  const members: ListedNode[] = []
  for (const part of text.split(',')) {
    const [, address, learner] = MEMBER.exec(part.trim()) ?? []
    if (address === undefined)
      return `raftClusterStr must be a list such as host1:9091,host2:9091,host3:9091/learner, and not ${JSON.stringify(text.slice(0, 200))}`
    members.push({ address, isLearner: learner !== undefined })
  }
  return members
}
