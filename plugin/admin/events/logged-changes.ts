// Reads from the cluster log who has changed the cluster, and why. The node that was asked notes such a change in its
// memory too, but that note ends with the node.
import type { ExplainedEvent, HumanEvent } from '../../../tc-core/cluster/metadata/with-event.ts'
import type { Change } from '../../backend/change.ts'
import { type RecentEvent, SAME_MS } from './event-log.ts'

const CHANGES: Readonly<Record<HumanEvent, Pick<Change, 'kind' | 'event'>>> = {
  drain: { kind: 'node', event: 'draining' },
  leave: { kind: 'node', event: 'left' },
  promote: { kind: 'node', event: 'member' },
  settings: { kind: 'settings', event: 'changed' },
  upgrade: { kind: 'upgrade', event: 'confirmed' }
}

/**
 * The logged changes of which no running process has a note.
 * @param lists those of all nodes, because any of them may be behind
 */
export function forgotten(lists: readonly (readonly ExplainedEvent[])[], noted: readonly RecentEvent[]): RecentEvent[] {
  const logged = [...new Map(lists.flat().map((one) => [JSON.stringify(one), one])).values()]
  const requested = noted.filter(({ kind, by }) => by !== '' && kind !== 'action')
  return logged.flatMap(({ at, by, event, subject, text, reason }) => {
    // The cluster also removes dead peers by itself, which is no person's change. Only such a `leave` has a text.
    if (!Object.hasOwn(CHANGES, event) || (event === 'leave' && text !== '')) return []
    const change = { ...CHANGES[event as HumanEvent], at, by, subject, gateway: '', ...(reason && { reason }) }
    const isNoted = requested.some(
      (one) =>
        one.event === change.event && one.subject === subject && one.by === by && Math.abs(one.at - at) <= SAME_MS
    )
    // Gateways notice the same change, and their events are merged with this one. So it needs the text that they give.
    const detail = event === 'upgrade' ? text.replace('protocol ', '') : event === 'settings' ? text : ''
    return isNoted ? [] : { ...change, text: detail }
  })
}
