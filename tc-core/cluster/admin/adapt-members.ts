// Adapts the members of the cluster to a list of addresses, as Seata's `changeCluster` wants it: who is missing in it is drained and removed, and who is
// in it leads again. Nodes that have not started yet join by themselves.
import type { Clock } from '../../base/runtime.ts'
import type { MemberStatus } from './cluster-status.ts'
import type { Membership } from './membership.ts'
import { notNow, type Refused } from './refused.ts'

export interface ListedNode {
  /** `host:port` of its link or of its HTTP server. */
  readonly address: string
  /** Then it keeps its role. */
  readonly isLearner: boolean
}

export interface Adapted {
  readonly promoted: readonly string[]
  readonly removed: readonly string[]
  /** Addresses at which there is no node yet. */
  readonly expected: readonly string[]
}

/** How long to wait until everything has moved away from the nodes that go (ms). A repeated request continues. */
const LIMIT_MS = 25_000
const POLL_MS = 300

/**
 * @param members as the node that is asked, `me`, sees them
 * @param by who wants it, for the events
 */
export async function adaptMembers(
  {
    membership,
    members,
    me,
    clock
  }: {
    readonly membership: Pick<Membership, 'drain' | 'leave' | 'promote'>
    readonly members: readonly MemberStatus[]
    readonly me: string
    readonly clock: Clock
  },
  listed: readonly ListedNode[],
  by: string
): Promise<Adapted | Refused> {
  const find = ({ link, http }: MemberStatus) => listed.find(({ address }) => address === link || address === http)
  const isKept = (member: MemberStatus) => find(member) !== undefined
  const canLead = (member: MemberStatus) => member.up && find(member)?.isLearner === false
  if (!members.some(canLead)) {
    const known = members.map(({ name, link }) => `${name} (${link})`).join(', ')
    return notNow(`the list has no living node that can lead. These are the nodes of the cluster: ${known}`)
  }
  const promoted = members.filter(
    (member) => (member.role === 'learner' || member.role === 'draining') && find(member)?.isLearner === false
  )
  for (const { name } of promoted) {
    const answer = await membership.promote(name, by)
    if ('refused' in answer) return answer
  }
  // This node can do nothing more once it has been removed itself.
  const gone = members.filter((member) => !isKept(member)).sort((a, b) => Number(a.name === me) - Number(b.name === me))
  for (const { name, role } of gone) {
    const needsNoDrain = role === 'learner' || role === 'replaced'
    const answer = needsNoDrain ? null : await membership.drain(name, by)
    if (answer && 'refused' in answer && answer.refused !== 'unknown') return answer
  }
  const until = clock.steady() + LIMIT_MS
  for (const { name } of gone) {
    for (;;) {
      const answer = await membership.leave(name, by)
      // Another node may have got the same request.
      if (!('refused' in answer) || answer.refused === 'unknown') break
      if (clock.steady() >= until) return notNow(`${answer.reason}. Repeat the request`)
      await clock.sleep(POLL_MS)
    }
  }
  const isMissing = ({ address }: ListedNode) => !members.some(({ link, http }) => address === link || address === http)
  return {
    promoted: promoted.map(({ name }) => name),
    removed: gone.map(({ name }) => name),
    expected: listed.filter(isMissing).map(({ address }) => address)
  }
}
