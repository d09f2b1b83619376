// Finds what a transaction was waiting for at each moment. In the tree of spans, calls to RMs and work at other
// fragments are not children of the request that waits for them. So among all spans that are open at a moment, the most
// specific one counts.

import { actionName } from '../../../tc-core/operator/actions.ts'
import { isDecisionObserved, isOfEngine, takenOverAt } from '../../../tc-core/operator/duration.ts'
import {
  Attribute,
  BEGIN,
  isRequest,
  isRmCall,
  REGISTER,
  RM_CALL,
  SpanName
} from '../../../tc-core/telemetry/span-names.ts'
import type { Trace } from './gather.ts'
import { observedSince } from './observed.ts'
import { isAt, PhaseOne, serviceOf, servicesOf, type Work } from './phase-one.ts'
import { errorOf, isJava, type SpanNode, textOf } from './tree.ts'
import type { Kind, Share } from './views.ts'

export interface Period {
  readonly from: number
  to: number
  readonly kind: Kind
  /** The most specific open span, or the root if no other is open. */
  readonly span: SpanNode
  /**
   * The span that is responsible: `span` itself, or in a gap between spans a neighbor, such as the failed call that
   * awaits its retry.
   */
  readonly blamed: SpanNode
  /** Which service was at work. Empty unless `kind` is `application`. */
  readonly work: Work
  /** See Share. */
  readonly service: string
}

export const isConflict = (span: SpanNode | undefined): boolean => errorOf(span).startsWith('LockKeyConflict')
const lacksLeader = (span: SpanNode) =>
  span.name === SpanName.Park || (span.name === SpanName.Link && errorOf(span) === 'unavailable')
/**
 * A request to a leader that was lost before it answered. Nobody knows whether that leader was waiting for a service,
 * for the store, or for nothing.
 */
const isLost = (span: SpanNode) => span.name === SpanName.Link && ['lost', 'uncertain'].includes(errorOf(span))
const isFailedCall = (span: SpanNode | undefined) => isRmCall(span?.name ?? '') && errorOf(span) !== ''
const isDecision = ({ name }: SpanNode) => isRmCall(name) || /Global(Commit|Rollback|Report)$/.test(name)

export function kindOf(span: SpanNode): Kind {
  const { name, above } = span
  if (!above) return 'application'
  if (span.missing || isLost(span)) return 'unknown'
  if (lacksLeader(span)) return 'leader'
  if (isRmCall(name)) return 'rm'
  if (name === SpanName.Append || name === SpanName.Read || 'db.system.name' in span.attributes) return 'store'
  if (name.startsWith('seata.lock.') || name === SpanName.Delay || isConflict(span)) return 'locks'
  if (name === SpanName.Step || span.attributes[Attribute.Outline]) return 'coordinator'
  return name === SpanName.Link && isJava(above) ? 'coordinator' : 'gateway'
}

const PRECEDENCE: readonly Kind[] = ['gateway', 'unknown', 'coordinator', 'locks', 'store', 'leader', 'rm']

/** Spans are kept with whole microseconds. */
const PRECISION_MS = 0.001

interface Open {
  readonly span: SpanNode
  readonly kind: Kind
  readonly rank: number
  readonly end: number
}

/**
 * Returns when the transaction stops waiting for a span. A span can outlast its parent, because a log record that no
 * answer needs is written later.
 */
function awaitedUntil(span: SpanNode): number {
  return span.above?.above ? Math.min(span.end, awaitedUntil(span.above)) : span.end
}

/**
 * Finds the commits of AT branches, and all spans below them. They only delete undo logs, so no caller waits for them.
 */
export function cleanupsIn(nodes: readonly SpanNode[]): Set<SpanNode> {
  const resources = new Set(nodes.filter(isAt).map((span) => textOf(span, Attribute.Resource)))
  const cleanups = new Set<SpanNode>()
  for (const span of nodes) {
    const isOfAt =
      Attribute.BranchType in span.attributes ? isAt(span) : resources.has(textOf(span, Attribute.Resource))
    if ((span.name === RM_CALL.commit && isOfAt) || cleanups.has(span.above!)) cleanups.add(span)
  }
  return cleanups
}

/** Finds the requests that their clients have sent in the background, and all spans below them. */
function backgroundIn(nodes: readonly SpanNode[]): Set<SpanNode> {
  const found = new Set<SpanNode>()
  for (const span of nodes) if (span.attributes[Attribute.Background] || found.has(span.above!)) found.add(span)
  return found
}

/**
 * The times at which a transaction was refused a row lock, according to its record; empty if a span shows a conflict.
 * Of several equal refusals, the record has only the last.
 */
export function refusalsOf({ record }: Trace, nodes: readonly SpanNode[]): number[] {
  return nodes.some(isConflict) ? [] : (record?.events ?? []).flatMap(({ kind, at }) => (kind === 'refused' ? at : []))
}

/**
 * Divides the time until the caller has its answer into periods.
 * @param nodes see `treeOf`
 */
export function criticalPath(trace: Trace, nodes: readonly SpanNode[]): Period[] {
  const root = nodes[0]!
  const unawaited = new Set([...cleanupsIn(nodes), ...backgroundIn(nodes)])
  const waiting = nodes
    .filter((span) => span !== root && !unawaited.has(span))
    .map((span): Open => {
      const kind = kindOf(span)
      return { span, kind, rank: PRECEDENCE.indexOf(kind) * 10 + span.depth, end: awaitedUntil(span) }
    })
    .sort((a, b) => b.span.start - a.span.start)
  const { record } = trace
  const observed = observedSince(trace, nodes)
  // An earlier leader has decided at the latest when it was replaced.
  const latest = record?.cause && !isDecisionObserved(record) ? takenOverAt(record) : root.end
  const noted = record?.events?.find(({ kind }) => kind === 'decision')?.at ?? latest
  const asked = nodes.find((span) => isDecision(span) && isRequest(span.name))
  // After a timeout, the caller asks later than the leader has decided.
  const first = asked && !trace.head.status.startsWith('Timeout') ? asked.start : noted
  const decided = nodes.reduce((at, span) => (isDecision(span) ? Math.min(at, span.start) : at), first)
  const phaseOne = new PhaseOne(trace, nodes, decided)
  const explain = gapsOf(trace, nodes, decided, phaseOne, observed)
  const path: Period[] = []
  /**
   * For each rank, the open span that ends last. Among parallel calls, that is the one that the transaction waits for.
   */
  const open = new Map<number, Open>()
  let before: SpanNode | undefined
  for (let from = root.start; from < root.end - PRECISION_MS;) {
    while (waiting.length > 0 && waiting.at(-1)!.span.start <= from) {
      const next = waiting.pop()!
      if (next.end > (open.get(next.rank)?.end ?? 0)) open.set(next.rank, next)
      if (explainsNextGap(next.span, before)) before = next.span
    }
    let best: Open | undefined
    for (const one of open.values()) if (one.end > from && one.rank > (best?.rank ?? -1)) best = one
    const after = waiting.at(-1)?.span
    const to = Math.min(
      root.end,
      best?.end ?? phaseOne.nextChange(from),
      after?.start ?? root.end,
      from < decided ? decided : root.end,
      from < observed ? observed : root.end
    )
    const kind = best?.kind ?? explain(from, to, before, after)
    const span = best?.span ?? root
    const last = path.at(-1)
    const blamed = best?.span ?? (kind === 'rm' && !isFailedCall(before) ? after : before) ?? root
    const work = kind === 'application' ? phaseOne.workAt(from) : {}
    const worker = kind === 'application' ? servicesOf(work).join(' / ') || trace.head.application : ''
    const isSame = last?.span === span && last.kind === kind && last.blamed === blamed && last.work.part === work.part
    if (isSame) last.to = to
    else path.push({ from, to, kind, span, blamed, work, service: kind === 'rm' ? serviceOf(blamed) : worker })
    from = to
  }
  return path
}

/**
 * Whether `span` replaces `before` as the explanation of the next gap. A failed call stays the cause while the calls of
 * other branches succeed.
 */
function explainsNextGap(span: SpanNode, before: SpanNode | undefined): boolean {
  if (!isRmCall(span.name)) return isRequest(span.name) && !isRmCall(before?.name ?? '')
  const isRetry = textOf(span, Attribute.BranchId) === textOf(before, Attribute.BranchId)
  return isRetry || isFailedCall(span) || !isFailedCall(before)
}

/**
 * Returns a function that classifies a gap, in which no span is open, by the request or call before it and the span
 * after it.
 */
function gapsOf(trace: Trace, nodes: readonly SpanNode[], decided: number, phaseOne: PhaseOne, observed: number) {
  const { record, head } = trace
  // A new leader does not know when earlier branches were registered.
  const registered = nodes.filter((span) => span.name === REGISTER && errorOf(span) === '').length
  const lacksBranches = record ? registered < record.branches : head.isOutline || nodes.length === 1
  const isWhole = !lacksBranches || (record !== undefined && observed > 0)
  const hasBegin = nodes.some(({ name }) => name === BEGIN)
  const actions = record?.events?.filter(({ kind }) => kind === 'action') ?? []
  const isSaga = record !== undefined && isOfEngine(record)
  // Releases before 3.0 did not note when an engine has left its saga to the coordinator.
  const lacksDecision = isSaga && record.cause !== null && !record.events?.some(({ kind }) => kind === 'decision')
  return (from: number, to: number, before: SpanNode | undefined, after: SpanNode | undefined): Kind => {
    const isReported = from < decided && phaseOne.isReported && phaseOne.workAt(from).part !== undefined
    const isWaiting = from < decided && phaseOne.isWaiting(from)
    // This gap began before the transaction was watched without a break (see observed.ts). So nothing is inferred about
    // it, and only the reports of services can explain it.
    if (from < observed) return isWaiting ? 'coordinator' : isReported ? 'application' : 'unknown'
    if (before && errorOf(before) !== '') {
      // A request has failed for lack of a leader, and the gap lasts until its caller has asked again. Only the caller
      // knows how long it has paused, and whether it has worked meanwhile. So nobody is charged with the gap.
      if (errorOf(before) === 'leader-lost' || before.below.slice(-1).some((one) => lacksLeader(one) || isLost(one)))
        return 'unknown'
      if (isRmCall(before.name)) return 'rm'
      if (isConflict(before) && after?.name === before.name) return 'locks'
    }
    // The record keeps only the last of several equal failures, so the gap before it belongs to the earlier ones.
    if (from >= decided && isFailedCall(after) && after!.process === '') return 'rm'
    // A service reports that it waited for the coordinator. If requests have spans, the time outside them was spent in
    // transit.
    if (isWaiting) return hasBegin ? 'gateway' : 'coordinator'
    // Outside the time that its work report covers, the launcher waits for its begin or sends its decision.
    if (from < decided && phaseOne.isReported) return isReported ? 'application' : hasBegin ? 'gateway' : 'coordinator'
    if (!isWhole || (lacksDecision && from < decided && !isRequest(after?.name ?? ''))) return 'unknown'
    // The transaction starts with its XID, a moment before the span of its begin.
    if (from < decided) return after?.name === BEGIN ? 'gateway' : 'application'
    // The transaction may have waited for an operator, or for the engine of its saga, whose success the record lacks.
    const mayBeEngine = isSaga && ![before, after].some((span) => isRmCall(span?.name ?? ''))
    return mayBeEngine || actions.some(({ at }) => from < at && at <= to) ? 'unknown' : 'coordinator'
  }
}

export const resourceOf = ({ kind, blamed, work }: Period): string =>
  kind === 'rm' ? actionName(textOf(blamed, Attribute.Resource)) : (work.part?.action ?? '')

/** Adds up the shares that have the same kind, service and resource. The largest sum comes first. */
export function summed(shares: readonly Share[]): Share[] {
  return [...Map.groupBy(shares, ({ kind, service, resource }) => `${kind} ${service} ${resource}`).values()]
    .map((same) => ({ ...same[0]!, ms: same.reduce((sum, { ms }) => sum + ms, 0) }))
    .sort((a, b) => b.ms - a.ms)
}

export function sharesOf(path: readonly Period[]): Share[] {
  return summed(
    path.map((period) => ({
      kind: period.kind,
      service: period.service,
      resource: resourceOf(period),
      ms: period.to - period.from
    }))
  )
}
