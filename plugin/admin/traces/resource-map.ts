// Which applications use which resources, and how well these answer.
import { Attribute, isRmCall } from '../../../tc-core/telemetry/span-names.ts'
import { isConflict } from './critical-path.ts'
import { countOf, latencyOf, type Weighted } from './estimates.ts'
import { errorOf, type SpanNode, textOf } from './tree.ts'
import type { ResourceUse } from './views.ts'

const MAX_USES = 40

export interface Contact extends Weighted {
  readonly caller: string
  readonly application: string
  readonly resource: string
  readonly isCall: boolean
  readonly hasFailed: boolean
}

export function contactsOf(nodes: readonly SpanNode[], caller: string, weight: number): Contact[] {
  return nodes.flatMap((span) => {
    const resource = textOf(span, Attribute.Resource)
    // The leader and the gateway each have a span of a call.
    if (resource === '' || (span.depth > 1 && !span.above!.missing)) return []
    const isCall = isRmCall(span.name)
    const hasFailed = isCall ? errorOf(span) !== '' : isConflict(span)
    return {
      caller,
      application: textOf(span, Attribute.Application),
      resource,
      isCall,
      hasFailed,
      ms: span.end - span.start,
      weight
    }
  })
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
        calls: countOf(calls),
        failures: countOf(calls.filter(({ hasFailed }) => hasFailed)),
        conflicts: countOf(same.filter(({ isCall, hasFailed }) => hasFailed && !isCall)),
        ...latencyOf(calls)
      }
    })
    .sort((a, b) => b.calls - a.calls)
    .slice(0, MAX_USES)
}
