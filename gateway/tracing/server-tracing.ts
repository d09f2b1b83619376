// Traces transactions whose XIDs are chosen by the server that serves them. Such servers do not trace, and the gateways
// on the way of a transaction do not talk to each other, so everything that they have to agree on follows from the XID.

import type { SpanContext } from '@opentelemetry/api'
import { RecentMap } from '../../tc-core/base/collections.ts'
import { systemRuntime } from '../../tc-core/base/runtime.ts'
import { isSampled, parseTraceparent } from '../../tc-core/base/traceparent.ts'
import { addService } from '../../tc-core/counts/tally.ts'
import { Attribute } from '../../tc-core/telemetry/span-names.ts'
import { isFailure, MAX_NAME, shortened } from '../../tc-core/telemetry/trace-head.ts'
import { type Tracing, traceTime } from '../../tc-core/telemetry/tracing.ts'
import { type Failure, isLockConflict } from '../../tc-core/wire/failure.ts'
import { joinLabels } from '../../tc-core/wire/labels.ts'
import { GlobalStatus, statusName } from '../../tc-core/wire/messages/codes.ts'
import { BranchRegister, GlobalRollback } from '../../tc-core/wire/messages/index.ts'
import type { Pending } from '../clients/pending.ts'
import { isDecision } from '../clients/treatment.ts'
import { BeginTrace } from './begin-trace.ts'
import { branchTypeOf, labelsOf, subjectOf, timeoutOf, workOf } from './request-body.ts'
import { RequestTrace } from './request-trace.ts'
import { type Begun, ServerCounts } from './server-counts.ts'
import { Unsampled } from './unsampled.ts'

/** The sampling decision is remembered for at least this many transactions, and at most twice as many. */
const REMEMBERED = 20_000
/** Stands for the parent of a span that has none. */
const NO_PARENT: SpanContext = { traceId: '', spanId: '', traceFlags: 0 }

export class ServerTracing {
  readonly counts: ServerCounts
  readonly #tracing: Tracing
  /**
   * By XID: the traceparent of the client that began the transaction, which may be empty. Null if that client has not
   * sampled it.
   */
  readonly #origins = new RecentMap<string, string | null>(REMEMBERED)
  readonly #unsampled = new Unsampled()

  constructor(tracing: Tracing) {
    this.#tracing = tracing
    this.counts = new ServerCounts(tracing.names, systemRuntime)
  }

  begins(pending: Pending): BeginTrace {
    const name = subjectOf(pending)
    const timeout = timeoutOf(pending)
    const labels = labelsOf(pending)
    return new BeginTrace(pending.dialect, (xid, since) => {
      if (xid === '') return this.#failed(pending, name, since)
      const parent = this.#parentOf(pending, xid, true)
      const { client, traceparent } = pending
      const begun: Begun = {
        xid,
        application: client.applicationId,
        group: client.transactionServiceGroup,
        name: shortened(name, MAX_NAME),
        since,
        timeout,
        services: [],
        called: null,
        calledAt: 0,
        hasOutline: false,
        hasConflict: false,
        labels,
        reason: ''
      }
      this.counts.began(begun)
      if (!parent) return null
      this.#addTransaction(traceparent, { ...begun, name })
      return new RequestTrace(this.#tracing, pending, xid, parent, since, { subject: name, isJava: true })
    })
  }

  requests(pending: Pending, xid: string): RequestTrace | null {
    const labels = labelsOf(pending)
    const begun = labels || pending.type === GlobalRollback.code ? this.counts.find(xid) : undefined
    if (begun) begun.reason ||= subjectOf(pending)
    if (begun && labels) begun.labels = joinLabels(begun.labels, labels)
    const parent = this.#parentOf(pending, xid, false)
    if (!parent) return null
    return new RequestTrace(this.#tracing, pending, xid, parent, traceTime(), {
      subject: subjectOf(pending),
      work: workOf(pending),
      labels,
      branchType: branchTypeOf(pending),
      isJava: true
    })
  }

  /** Counts what an answer says. Returns whether a request without spans gets one after all. */
  answered({ xid, type, client, spans }: Pending, ms: number, failure: Failure | null, answer: Buffer): boolean {
    const begun = type === BranchRegister.code || isDecision(type) ? this.counts.find(xid) : undefined
    if (!isDecision(type)) {
      if (begun) begun.hasConflict = isLockConflict(failure?.exception)
      if (begun) addService(begun, shortened(client.applicationId, MAX_NAME))
      return !spans && this.outline(xid, ms, failure !== null)
    }
    const status = answer[answer.length - 1]!
    const hasFailed = failure !== null || (status !== GlobalStatus.Committed && isFailure(statusName(status)))
    const total = begun ? systemRuntime.now() - begun.since : ms
    const isWanted = !spans && (begun?.hasOutline || this.outline(xid, total, hasFailed))
    if (begun && !failure) this.counts.told(begun, status)
    return isWanted
  }

  /**
   * Returns whether something of a transaction that was not sampled stands out. If so, the transaction gets an outline.
   */
  outline(xid: string, ms: number, hasFailed: boolean): boolean {
    if (!this.#tracing.wantsOutline(ms, hasFailed)) return false
    const begun = this.counts.find(xid)
    if (begun && !begun.hasOutline) {
      begun.hasOutline = true
      this.#addTransaction('', begun)
    }
    return true
  }

  /** The parent of phase-two calls; null if the transaction is not traced. */
  contextOf(xid: string): SpanContext | null {
    return this.#contextOf(xid, '', false)
  }

  /** A begin without a transaction is a trace of its own, unless the client has one. */
  #failed(pending: Pending, subject: string, since: number): RequestTrace | null {
    if (!this.#tracing.enabled) return null
    const client = this.#followed(pending.traceparent)
    if (!(client ? isSampled(client) : this.#tracing.sample(pending.arrivedAt))) return null
    return new RequestTrace(this.#tracing, pending, '', client ?? NO_PARENT, since, { subject, isJava: true })
  }

  /** The context of a client whose decision counts. */
  #followed(traceparent: string): SpanContext | null {
    return this.#tracing.followsClients ? parseTraceparent(traceparent) : null
  }

  #parentOf({ traceparent }: Pending, xid: string, isBegin: boolean): SpanContext | null {
    if (!this.#tracing.enabled) return null
    const context = this.#contextOf(xid, traceparent, isBegin)
    const client = this.#followed(traceparent)
    return client ? (isSampled(client) ? client : null) : context
  }

  #contextOf(xid: string, traceparent: string, isBegin: boolean): SpanContext | null {
    // The lock query of a local transaction has no XID.
    if (xid === '' || xid.length > MAX_NAME || (!isBegin && this.#unsampled.has(xid))) return null
    let origin = isBegin ? undefined : this.#origins.get(xid)
    if (origin === undefined) {
      const client = this.#followed(traceparent)
      const isTaken = client ? isSampled(client) : this.#tracing.sampleByXid(xid, isBegin, systemRuntime.now())
      origin = isTaken ? traceparent : null
      if (client || origin !== null) this.#origins.set(xid, origin)
      else this.#unsampled.add(xid)
    }
    return origin === null ? null : this.#tracing.contextOf(xid, origin, true)
  }

  /**
   * Adds the transaction's own span, the parent of all others. It covers only the begin: no gateway sees the end of
   * every transaction, and at the begin no other gateway can know the XID yet. So there is exactly one such span, and
   * it is sent before any span that needs it.
   */
  #addTransaction(traceparent: string, { xid, name, application, group, since, hasOutline, labels }: Begun): void {
    const span = this.#tracing
      .transactionSpan(xid, traceparent, since, hasOutline)
      .setAttribute(Attribute.Name, name)
      .setAttribute(Attribute.Application, application)
      .setAttribute(Attribute.Group, group)
      .setAttribute(Attribute.Upstream, 'java')
      .setLabels(labels)
    if (hasOutline) span.setAttribute(Attribute.Outline, true)
    span.end(traceTime())
  }
}
