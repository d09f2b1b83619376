// Since when a transaction has been watched without a break. Before that, time goes to somebody only if a span or a
// report has measured it there, and nothing is inferred.
import { takenOverAt } from '../../../tc-core/operator/duration.ts'
import { Attribute, EventName, isRequest, isRmCall } from '../../../tc-core/telemetry/span-names.ts'
import type { Trace } from './gather.ts'
import { errorOf, type SpanNode } from './tree.ts'

/** Unix ms; 0 if one leader has seen it all. */
export function observedSince({ record }: Trace, nodes: readonly SpanNode[]): number {
  const changes = nodes.flatMap(({ events }) => events.filter(({ name }) => name === EventName.LeaderChanged))
  const takenOver = Math.max(record ? takenOverAt(record) : 0, ...changes.map(({ at }) => at))
  if (takenOver === 0) return 0
  // The services may have lost their connections with the leader, so the outage lasts until one of them is heard.
  const later = nodes.filter(({ name, end }) => end >= takenOver && (isRequest(name) || isRmCall(name)))
  const isUnreached = (span: SpanNode) => errorOf(span) === 'not-connected'
  const first = later.filter((span) => !isUnreached(span)).sort((a, b) => a.start - b.start)[0]
  if (!first) return Number.POSITIVE_INFINITY
  // If a call fails several times in the same way, the transaction's record keeps only the last failure. So `first` may
  // stand for many earlier calls, and the outage may have ended long before it. A leader calls a service as soon as
  // that connects. So the outage then counts as over at the end of the last call that found no connection.
  const isRepeated = first.process === '' && errorOf(first) !== '' && !first.attributes[Attribute.Untimed]
  if (!isRepeated) return Math.max(takenOver, first.start)
  return Math.max(
    takenOver,
    ...later.filter((span) => isUnreached(span) && span.end <= first.start).map(({ end }) => end)
  )
}
