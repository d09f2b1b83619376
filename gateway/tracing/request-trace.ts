// The spans of one request, from its frame to its answer: the request itself, the time it is parked, and each hop over
// a link.

import type { SpanContext } from '@opentelemetry/api'
import type { ByteStream } from '../../tc-core/base/runtime.ts'
import { formatTraceparent, isSampled } from '../../tc-core/base/traceparent.ts'
import type { BeginWait, Refusal } from '../../tc-core/link/contract.ts'
import type { Parent, Span } from '../../tc-core/telemetry/span.ts'
import { Attribute, EventName, SpanKind, SpanName } from '../../tc-core/telemetry/span-names.ts'
import { NOT_COMMITTED, type Tracing, traceTime } from '../../tc-core/telemetry/tracing.ts'
import type { LabelTexts } from '../../tc-core/wire/labels.ts'
import { statusName } from '../../tc-core/wire/messages/codes.ts'
import { GlobalLockQuery, messages } from '../../tc-core/wire/messages/index.ts'
import { shownMessage } from '../../tc-core/wire/shown-resource.ts'
import type { RequestSteps } from '../clients/pending.ts'
import { isDecision } from '../clients/treatment.ts'
import { SUBJECTS } from './request-body.ts'

/** What a trace needs to know of its request. */
interface TracedRequest {
  readonly type: number
  readonly fragment: number
  readonly isInBackground?: boolean
  readonly client: { readonly applicationId: string }
  readonly session: { readonly ip: string; readonly port: number; readonly stream: ByteStream }
}

interface Details {
  /** See `subjectOf`. */
  readonly subject?: string
  /** See `workOf`. */
  readonly work?: string
  readonly labels?: LabelTexts | undefined
  readonly branchType?: number | undefined
  /** The begin was already sent under another XID. */
  readonly proposedBefore?: boolean
  /** The request goes to a Java server, which makes no spans. */
  readonly isJava?: boolean
}

/**
 * All spans are exported together when the request ends, outer spans first, so that no span is ever without its parent.
 */
export class RequestTrace implements RequestSteps {
  readonly #tracing: Tracing
  readonly #server: Span
  readonly #context: SpanContext
  /** Inner spans in the order of their start. Only the last one may still be open; its `end` is 0. */
  readonly #inner: { readonly span: Span; end: number }[] = []
  #link: SpanContext | null = null
  #attempt = 0
  readonly #type: number
  readonly #isJava: boolean

  /** @param xid empty if no transaction began */
  constructor(
    tracing: Tracing,
    request: TracedRequest,
    xid: string,
    parent: Parent,
    start: number,
    { subject = '', work = '', labels, branchType, proposedBefore = false, isJava = false }: Details = {}
  ) {
    this.#tracing = tracing
    this.#type = request.type
    this.#isJava = isJava
    const method = `seata.TC/${messages.find(request.type)?.name ?? '_OTHER'}`
    const { client, session } = request
    this.#server = tracing
      .startSpan(xid, method, SpanKind.SERVER, parent, start)
      .setAttribute('rpc.system.name', 'seata')
      .setAttribute('rpc.method', method)
      .setAttribute('client.address', session.ip)
      .setAttribute('client.port', session.port)
      .setAttribute(Attribute.Xid, xid)
      .setAttribute(Attribute.Application, client.applicationId)
      .setLabels(labels)
    this.#context = this.#server.context
    if (subject !== '') this.#server.setAttribute(SUBJECTS[request.type]!, subject)
    if (work !== '') this.#server.setAttribute(Attribute.Work, work)
    if (tracing.exports) this.#addEndpoints(request)
    if (branchType !== undefined) this.#server.setAttribute(Attribute.BranchType, branchType)
    if (request.isInBackground) this.#server.setAttribute(Attribute.Background, true)
    if (isJava) this.#server.setAttribute(Attribute.Upstream, 'java')
    if (parent.isLocal) this.#server.setAttribute(Attribute.Outline, true)
    if (proposedBefore) this.#server.addEvent(EventName.ProposedAnew, {}, start)
    this.routed(request.fragment, start)
  }

  #addEndpoints({ client, session: { stream } }: TracedRequest): void {
    const { localAddress, localPort } = stream.carrier ?? stream
    this.#server.setAttribute('client.service.name', client.applicationId)
    if (localAddress && localPort)
      this.#server
        .setAttribute('server.address', localAddress.replace(/^::ffff:/, ''))
        .setAttribute('server.port', localPort)
  }

  /** The request was assigned to a fragment, or to another one than before. */
  routed(fragment: number, now: number): void {
    this.#server.addEvent(EventName.Route, { [Attribute.Fragment]: fragment }, now)
  }

  get traceparent(): string {
    return formatTraceparent(this.#link ?? this.#context)
  }

  get traceId(): string {
    return this.#tracing.exports && isSampled(this.#context) ? this.#context.traceId : ''
  }

  get clientTraceparent(): string {
    return formatTraceparent(this.#context)
  }

  proposedAnew(xid: string, fragment: number): void {
    const now = traceTime()
    this.#server.setAttribute(Attribute.Xid, xid).xid = xid
    for (const { span } of this.#inner) span.xid = xid
    this.#server.addEvent(EventName.ProposedAnew, {}, now)
    this.routed(fragment, now)
  }

  #open(name: string, kind: SpanKind, fragment: number, now: number): Span {
    this.#close(now)
    const span = this.#tracing
      .startSpan(this.#server.xid, name, kind, this.#context, now)
      .setAttribute(Attribute.Fragment, fragment)
    this.#inner.push({ span, end: 0 })
    return span
  }

  /** Ends the open inner span, if any, as failed if there is a reason. */
  #close(now: number, reason?: string): void {
    const last = this.#inner.at(-1)
    if (last && last.end === 0) {
      if (reason) last.span.fail(reason)
      last.end = now
    }
  }

  sent(now = traceTime()): void {
    this.#attempt++
    this.#close(now)
  }

  hop(node: string, fragment: number, now = traceTime()): void {
    const span = this.#open(SpanName.Link, SpanKind.CLIENT, fragment, now)
    this.#link = span.setAttribute(Attribute.Node, node).setAttribute(Attribute.Attempt, this.#attempt).context
  }

  refused(reason: Refusal, now = traceTime()): void {
    this.#close(now, reason)
    this.#link = null
    this.#server.addEvent(EventName.Retry, { [Attribute.Reason]: reason, [Attribute.Attempt]: this.#attempt }, now)
    if (reason === 'lost') this.#server.addEvent(EventName.LeaderChanged, {}, now)
  }

  parked(fragment: number, now = traceTime()): void {
    this.#open(SpanName.Park, SpanKind.INTERNAL, fragment, now)
  }

  delayed({ ms, limit, row }: BeginWait, fragment: number, now = traceTime()): void {
    const span = this.#open(SpanName.Delay, SpanKind.INTERNAL, fragment, now - ms)
    span.setAttribute(Attribute.Limit, limit).setAttribute(Attribute.HotRow, row)
    this.#close(now)
  }

  /** Adds the span of a past wait for a leader. */
  wasParked(fragment: number, from: number, to: number): void {
    this.parked(fragment, from)
    this.#close(to)
  }

  end(failure: { type: string; message: string } | null, answer: Buffer | null): void {
    const now = traceTime()
    this.#close(now, failure?.type)
    if (answer) this.#server.setAttribute('rpc.status_code', failure?.type ?? 'Success')
    if (failure) this.#server.fail(failure.type, shownMessage(failure.message))
    else if (answer && isDecision(this.#type)) this.#addOutcome(answer)
    else if (this.#type === GlobalLockQuery.code && answer?.at(-1) === 0) this.#server.fail('LockKeyConflict')
    this.#server.end(now)
    for (const { span, end } of this.#inner) span.end(end)
  }

  /** The status of the transaction is the last field of the result. */
  #addOutcome(result: Buffer): void {
    const status = result.at(-1)!
    this.#server.setAttribute(Attribute.Status, statusName(status))
    const reason = NOT_COMMITTED[status]
    // Our own nodes mark the failure on the span of the transaction instead.
    if (reason && this.#isJava) this.#server.fail(reason)
  }
}
