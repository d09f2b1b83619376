// Computes which applications use which resources, with the latencies and failures of each pair.

import { Attribute, isRmCall } from '../../../tc-core/telemetry/span-names.ts'
import { isConflict, type Period, refusalsOf } from './critical-path.ts'
import type { Trace } from './gather.ts'
import { isAt, isVeto } from './phase-one.ts'
import { errorOf, type SpanNode, textOf } from './tree.ts'
import type { ResourceUse } from './views.ts'

const MAX_USES = 40

export interface Contact {
  /** The duration of a call, or of the work that belongs to a request. Null if it is not known. */
  readonly ms: number | null
  readonly caller: string
  readonly application: string
  readonly resource: string
  readonly isCall: boolean
  readonly hasFailed: boolean
}

export function contactsOf(trace: Trace, nodes: readonly SpanNode[], path: readonly Period[]): Contact[] {
  const refusals = refusalsOf(trace, nodes)
  // Time that may belong to either of two branches is left out. Most work of an XA branch follows its registration.
  const periods = Map.groupBy(path, ({ work: { began, finished } }) =>
    began && finished && isAt(finished) ? undefined : (began ?? finished)
  )
  return nodes.flatMap((span) => {
    const resource = textOf(span, Attribute.Resource)
    // The leader and the gateway each record a span for the same call. Only one of them counts.
    if (resource === '' || isVeto(span) || (span.depth > 1 && !span.above!.missing)) return []
    const isCall = isRmCall(span.name)
    const work = periods.get(span) ?? []
    const wasRefused = work.some(({ from, to }) => refusals.some((at) => at >= from && at <= to))
    const hasFailed = isCall ? errorOf(span) !== '' : isConflict(span) || wasRefused
    return {
      caller: trace.head.application,
      application: textOf(span, Attribute.Application),
      resource,
      isCall,
      hasFailed,
      ms: isCall ? tookOf(span) : work.reduce((sum, { from, to }) => sum + to - from, 0) || null
    }
  })
}

const tookOf = ({ start, end, attributes }: SpanNode) => (attributes[Attribute.Untimed] ? null : end - start)

function latencyOf(contacts: readonly Contact[]): { p50: number; p99: number } {
  const sorted = contacts.flatMap(({ ms }) => ms ?? []).sort((a, b) => a - b)
  const percentile = (share: number) => sorted[Math.ceil(sorted.length * share) - 1] ?? 0
  return { p50: percentile(0.5), p99: percentile(0.99) }
}

export function mapOf(contacts: readonly Contact[]): ResourceUse[] {
  return [...Map.groupBy(contacts, ({ application, resource }) => `${application}\n${resource}`).values()]
    .map((same) => {
      const { application, resource } = same[0]!
      const calls = same.filter(({ isCall }) => isCall)
      return {
        application,
        resource,
        callers: [...new Set(same.map(({ caller }) => caller))].slice(0, MAX_USES),
        calls: calls.length,
        failures: calls.filter(({ hasFailed }) => hasFailed).length,
        conflicts: same.filter(({ isCall, hasFailed }) => hasFailed && !isCall).length,
        ...latencyOf(calls),
        work: latencyOf(same.filter(({ isCall }) => !isCall))
      }
    })
    .sort((a, b) => b.calls - a.calls)
    .slice(0, MAX_USES)
}
