// Builds the view of one trace that the console and `tx trace` show.

import { Attribute, BEGIN } from '../../../tc-core/telemetry/span-names.ts'
import { durationOf, isFailure, type TraceHead } from '../../../tc-core/telemetry/trace-head.ts'
import { causeOf } from './cause.ts'
import { criticalPath, kindOf, sharesOf } from './critical-path.ts'
import type { Trace } from './gather.ts'
import { lanesOf } from './lanes.ts'
import { errorOf, textOf, treeOf } from './tree.ts'
import type { TraceSummary, TraceView } from './views.ts'

const rounded = (ms: number) => Math.max(0, Math.round(ms * 1000) / 1000)

export function stateOf({ status, isRefused, isHindered }: TraceHead): TraceSummary['state'] {
  if (status === 'Committed') return 'committed'
  if (status === 'Finished') return 'finished'
  if (status.endsWith('Rollbacked')) return 'rolled-back'
  if (isRefused) return 'refused'
  if (isHindered) return 'stuck'
  if (status === 'AsyncCommitting') return 'committed'
  if (status.endsWith('Rollbacking')) return 'rolled-back'
  return isFailure(status) ? 'stuck' : 'open'
}

/** Returns the field `outcome`, which is coarser than `state`. */
export function outcomeOf(head: TraceHead): TraceSummary['outcome'] {
  const state = stateOf(head)
  return state === 'refused' || state === 'rolled-back' || head.status.includes('Rollback') ? 'failed' : state
}

export function summaryOf(head: TraceHead): TraceSummary {
  const { xid, name, application, status, start, labels, givenUp, unconfirmed } = head
  return {
    xid,
    name,
    application,
    status,
    ...(labels && { labels }),
    ...(givenUp && { givenUp }),
    ...(unconfirmed && { unconfirmed }),
    outcome: outcomeOf(head),
    state: stateOf(head),
    start: rounded(start),
    ms: head.isUntimed ? null : rounded(durationOf(head))
  }
}

export function explained(
  trace: Trace,
  nodes = treeOf(trace),
  path = criticalPath(trace, nodes)
): TraceSummary & Pick<TraceView, 'cause'> {
  const { start, end } = nodes[0]!
  const ms = trace.head.isUntimed ? null : rounded(end - start)
  return { ...summaryOf(trace.head), ms, cause: causeOf(trace, nodes, path) }
}

export function waterfallOf(trace: Trace, unavailable: readonly string[]): TraceView {
  const { head } = trace
  const nodes = treeOf(trace)
  const root = nodes[0]!
  const path = criticalPath(trace, nodes)
  const periods = Map.groupBy(path, ({ span }) => span)
  const offset = (at: number) => rounded(at - root.start)
  const view: TraceView = {
    ...explained(trace, nodes, path),
    recorded: trace.record !== undefined,
    trace: nodes.find((node) => node.trace !== '')?.trace ?? '',
    outline: !nodes.some(({ name, attributes }) => name === BEGIN && !attributes[Attribute.Outline]),
    lanes: lanesOf(head.application, nodes, path),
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
  // Bars and shares are parts of a duration.
  return head.isUntimed ? { ...view, lanes: [], shares: [], spans: [] } : view
}
