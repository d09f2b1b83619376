// The outline of a transaction that was not sampled and turned out slow or failed. Its spans are made afterwards, from what the leader notes anyway.
import type { Session } from '../../core/model/global-session.ts'
import { allBranches, outcomeOf } from '../../core/step/branches.ts'
import type { Outputs } from '../../core/step/outputs.ts'
import { shownMessage, shownResource } from '../../link/shown-resource.ts'
import { SLOW_MS } from '../../telemetry/sampling.ts'
import type { Span } from '../../telemetry/span.ts'
import { Attribute, SpanKind, SpanName } from '../../telemetry/span-names.ts'
import { rootSpanIdOf } from '../../telemetry/trace-context.ts'
import { type Tracing, traceTime } from '../../telemetry/tracing.ts'
import { branchStatusName } from '../../wire/messages/codes.ts'

const MAX_CALLS = 20
/** Slow appends that are remembered, and the transactions of each. */
const MAX_APPENDS = 8
const MAX_WAITING = 256

/** What has waited for a record. */
export interface Waiting {
  readonly replies: Outputs['replies']
  readonly calls: readonly { readonly xid: string }[]
}

export class Outlines {
  readonly #tracing: Tracing
  readonly #appends: { readonly start: number; readonly end: number; readonly xids: readonly unknown[] }[] = []

  constructor(tracing: Tracing) {
    this.#tracing = tracing
  }

  /** The store has confirmed a record after so many ms. */
  appended({ replies, calls }: Waiting, ms: number): void {
    if (ms < SLOW_MS / 4) return
    const xids = [
      ...replies.map(({ request }) => (request.message as { xid?: string }).xid ?? request.proposed),
      ...calls.map(({ xid }) => xid)
    ].slice(0, MAX_WAITING)
    const end = traceTime()
    if (xids.length > 0 && this.#appends.push({ start: end - ms, end, xids }) > MAX_APPENDS) this.#appends.shift()
  }

  /** @param withCalls false if the calls to RMs have spans already */
  add(session: Session, status: number, withCalls: boolean): void {
    const { xid, origin } = session
    const tracing = this.#tracing
    const parent = tracing.localContextOf(xid, origin)
    for (const { start, end, xids } of this.#appends)
      if (xids.includes(xid)) endOnce(tracing.startSpan(xid, SpanName.Append, SpanKind.INTERNAL, parent, start), end)
    if (!withCalls) return
    const kind = outcomeOf(status) ?? 'rollback'
    for (const { branch, at, took, error, text } of longestCalls(session)) {
      const { branchId, clientId } = branch
      const call = { xid, kind, branchId, clientId, resourceId: shownResource(branch.resourceId) }
      const span = tracing.startRmCall(call, parent, at - took).setAttribute(Attribute.BranchType, branch.branchType)
      if (error !== '') span.fail(error, shownMessage(text))
      endOnce(span, at)
    }
  }
}

/** A stuck transaction gets another outline when it ends. Equal spans get the same id, so that no RM seems to be called twice. */
function endOnce(span: Span, end: number): void {
  span.context.spanId = rootSpanIdOf([span.xid, span.start, end, ...span.attributes].join())
  span.end(end)
}

/** Failed ones first. */
function longestCalls(session: Session) {
  const branches = allBranches(session)
  const failed = (session.notes?.list ?? []).flatMap(({ kind, branchId, at, took = 0, status, text }) => {
    const branch = (kind === 'answer' || kind === 'no-answer') && branches.find((one) => one.branchId === branchId)
    return branch ? { branch, at, took, error: kind === 'answer' ? branchStatusName(status) : text, text } : []
  })
  const done = branches
    .filter(({ until }) => until !== 0)
    .sort((a, b) => b.took - a.took)
    .map((branch) => ({ branch, at: session.beginTime + branch.until, took: branch.took, error: '', text: '' }))
  return [...failed, ...done].slice(0, MAX_CALLS)
}
