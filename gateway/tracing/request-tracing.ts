// Traces what passes through the gateway: the requests of clients, and phase-two calls to RMs.

import type { SpanContext } from '@opentelemetry/api'
import { RecentMap } from '../../tc-core/base/collections.ts'
import { isSampled, parseTraceparent } from '../../tc-core/base/traceparent.ts'
import type { BranchCall, CallDone, Upstream } from '../../tc-core/link/contract.ts'
import { shownResource } from '../../tc-core/link/shown-resource.ts'
import { rootSpanIdOf } from '../../tc-core/telemetry/trace-context.ts'
import { Attribute, EventName, markFailed, SpanKind, type Tracing, traceTime } from '../../tc-core/telemetry/tracing.ts'
import { timeOf } from '../../tc-core/wire/xid.ts'
import type { Pending } from '../clients/pending.ts'
import { BeginTrace } from './begin-trace.ts'
import { RequestTrace } from './request-trace.ts'
import { ServerTracing } from './server-tracing.ts'

/** Transactions whose begin is remembered with the client's trace: at least so many, at most twice as many. */
const REMEMBERED = 10_000

export class GatewayTracing {
  readonly tracing: Tracing
  /** The traceparent of each begin, by XID. Later requests that carry no traceparent join the same trace. */
  readonly #origins = new RecentMap<string, string>(REMEMBERED)
  readonly #upstream: Pick<Upstream, 'xidsBy'>
  readonly #servers: ServerTracing

  constructor(tracing: Tracing, upstream: Pick<Upstream, 'xidsBy'>) {
    this.tracing = tracing
    this.#upstream = upstream
    this.#servers = new ServerTracing(tracing)
  }

  get enabled(): boolean {
    return this.tracing.enabled
  }

  #xidsBy(fragment: number): 'gateway' | 'server' | 'unknown' {
    return this.#upstream.xidsBy?.(fragment) ?? 'gateway'
  }

  /** Whether the XID for this begin says that it is traced. The client's decision counts if we follow clients, otherwise it is sampled. */
  isTraced({ traceparent, fragment, arrivedAt: since }: Pending): boolean {
    if (this.#xidsBy(fragment) !== 'gateway') return false
    const client = this.tracing.followsClients ? parseTraceparent(traceparent) : null
    return client ? isSampled(client) : this.tracing.sample(since)
  }

  /** The request is about to be sent to its fragment, under this XID. Called again when it is dispatched again. */
  dispatched(pending: Pending, xid: string, isBegin: boolean): void {
    const { spans, traceparent } = pending
    const xidsBy = this.#xidsBy(pending.fragment)
    // The request is dispatched again when it is known.
    if (xidsBy === 'unknown') return
    if (spans instanceof RequestTrace && !isBegin) return spans.routed(pending.fragment, traceTime())
    if (xidsBy === 'server') {
      if (!isBegin) pending.spans = this.#servers.requests(pending, xid)
      else if (!(spans instanceof BeginTrace)) pending.spans = this.#servers.begins(pending)
      return
    }
    const client = parseTraceparent(traceparent)
    if (isBegin && client) this.#origins.set(xid, traceparent)
    const origin = traceparent || (isBegin ? '' : (this.#origins.get(xid) ?? ''))
    const followed = client && this.tracing.followsClients
    const parent = followed ? (isSampled(client) ? client : null) : this.tracing.contextOf(xid, origin)
    // The trace id derives from the XID unless the client chose one. So a new XID needs a new trace, and the spans of the old one are dropped.
    if (spans instanceof RequestTrace && client) spans.proposedAnew(xid, pending.fragment)
    else {
      // A transaction begins in the millisecond that its XID names.
      const start = isBegin && !spans ? Math.max(traceTime(), timeOf(xid)) : traceTime()
      pending.spans = parent ? new RequestTrace(this.tracing, pending, xid, parent, start, spans !== null) : null
    }
    if (isBegin) pending.origin = traceparent
  }

  /**
   * Wraps `done` so that it records a phase-two call as a span, if this gateway traces at all: nodes may trace without it. Within one process there is
   * none, because the leader's own span says the same.
   */
  called(call: BranchCall, done: CallDone): CallDone {
    // The closure must not hold the call itself: the answer may take minutes, and the call's application data may be large.
    const { node, kind, xid, branchId, resourceId, clientId } = call
    if (!this.enabled || node === undefined) return done
    const caller = parseTraceparent(call.trace)
    const parent = call.trace === undefined ? this.#servers.contextOf(xid) : caller && this.#parentFor(caller, xid)
    if (!parent) return done
    const links = caller ? [{ context: caller }] : []
    const start = traceTime()
    return (outcome, text) => {
      const method = `seata.RM/${kind === 'commit' ? 'BranchCommit' : 'BranchRollback'}`
      const span = this.tracing
        .startSpan(method, SpanKind.CLIENT, parent, start, links)
        .setAttribute('rpc.system.name', 'seata')
        .setAttribute('rpc.method', method)
        .setAttribute(Attribute.Xid, xid)
        .setAttribute(Attribute.Node, node)
        .setAttribute(Attribute.BranchId, String(branchId))
        .setAttribute(Attribute.Resource, shownResource(resourceId))
        .setAttribute(Attribute.Client, clientId)
      if (typeof outcome === 'number')
        span.addEvent(EventName.RmAnswer, { [Attribute.BranchStatus]: outcome }, traceTime())
      else markFailed(span, outcome)
      const isAwaited = done(outcome, text)
      span.end(traceTime())
      return isAwaited
    }
  }

  /** Not the caller's span if there is another: if that node is killed, its spans are lost, and the span of the call would have no parent. */
  #parentFor(caller: SpanContext, xid: string): SpanContext {
    return this.tracing.hasRoots ? { ...caller, spanId: rootSpanIdOf(xid) } : caller
  }
}
