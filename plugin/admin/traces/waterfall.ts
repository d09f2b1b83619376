// One trace as the console and `tx trace` show it.
import { Attribute } from '../../../tc-core/telemetry/span-names.ts'
import { durationOf, isFailure, type TraceHead } from '../../../tc-core/telemetry/trace-head.ts'
import { causeOf } from './cause.ts'
import { criticalPath, kindOf, sharesOf } from './critical-path.ts'
import type { Trace } from './gather.ts'
import { errorOf, textOf, treeOf } from './tree.ts'
import type { TraceSummary, TraceView } from './views.ts'

const rounded = (ms: number) => Math.max(0, Math.round(ms * 1000) / 1000)

export function outcomeOf({ status, isRefused, isHindered }: TraceHead): TraceSummary['outcome'] {
  if (status === 'Committed') return 'committed'
  if (status === 'Finished') return 'finished'
  if (isRefused || status.includes('Rollback')) return 'failed'
  // The commit may have succeeded since, at a leader that kept no span of it.
  return isHindered || isFailure(status) ? 'stuck' : 'open'
}

export function summaryOf(head: TraceHead): TraceSummary {
  const { xid, name, application, status, start } = head
  return {
    xid,
    name,
    application,
    status,
    outcome: outcomeOf(head),
    start: rounded(start),
    ms: rounded(durationOf(head))
  }
}

export function waterfallOf(trace: Trace, unavailable: readonly string[]): TraceView {
  const { head } = trace
  const nodes = treeOf(trace)
  const root = nodes[0]!
  const path = criticalPath(nodes)
  const periods = Map.groupBy(path, ({ span }) => span)
  const offset = (at: number) => rounded(at - root.start)
  return {
    ...summaryOf(head),
    ms: offset(root.end),
    trace: nodes.find((node) => node.trace !== '')?.trace ?? '',
    cause: causeOf(head, nodes, path),
    outline: nodes.some(({ attributes }) => attributes[Attribute.Outline]),
    dropped: head.dropped,
    shares: sharesOf(path),
    spans: nodes.map((node) => ({
      id: node.id,
      depth: node.depth,
      name: node.name,
      subject:
        node === root
          ? head.name
          : textOf(node, Attribute.Resource) || textOf(node, Attribute.Node) || textOf(node, Attribute.HotRow),
      process: node.process,
      kind: kindOf(node),
      from: offset(node.start),
      ms: rounded(node.end - node.start),
      missing: node.missing,
      error: [...new Set([errorOf(node), node.message])].filter(Boolean).join(': '),
      attributes: node.attributes,
      events: node.events.map((event) => ({ ...event, at: offset(event.at) })),
      critical: (periods.get(node) ?? []).map(({ from, to, kind }) => ({ from: offset(from), to: offset(to), kind }))
    })),
    unavailable
  }
}
