// Traces transactions whose XIDs are chosen by the server that serves them. Such servers do not trace, and the gateways on the way of a transaction do
// not talk to each other, so everything that they have to agree on follows from the XID.
import type { SpanContext } from '@opentelemetry/api'
import { Reader } from '../../tc-core/base/bytes.ts'
import { RecentMap } from '../../tc-core/base/collections.ts'
import type { MessageOf } from '../../tc-core/base/schema.ts'
import { isSampled, parseTraceparent } from '../../tc-core/base/traceparent.ts'
import { Attribute, type Tracing, traceTime } from '../../tc-core/telemetry/tracing.ts'
import { type GlobalBegin, readBody } from '../../tc-core/wire/messages/index.ts'
import type { Pending } from '../clients/pending.ts'
import { endsTransaction } from '../clients/treatment.ts'
import { BeginTrace } from './begin-trace.ts'
import { RequestTrace } from './request-trace.ts'

/** Maximum number of transactions whose decision is remembered; the oldest are forgotten first. */
const REMEMBERED = 20_000
/** As the parent of a span: it has none. */
const NO_PARENT: SpanContext = { traceId: '', spanId: '', traceFlags: 0 }

export class ServerTracing {
  readonly #tracing: Tracing
  /** By XID: the traceparent of the client that began the transaction, which may be empty. Null if the transaction is not traced. */
  readonly #origins = new RecentMap<string, string | null>(REMEMBERED)

  constructor(tracing: Tracing) {
    this.#tracing = tracing
  }

  begins(pending: Pending): BeginTrace {
    return new BeginTrace(pending.dialect, (xid, since) => {
      if (xid === '') return this.#failed(pending, since)
      const parent = this.#parentOf(pending, xid, true)
      if (!parent) return null
      this.#addTransaction(pending, xid, since)
      return new RequestTrace(this.#tracing, pending, xid, parent, since)
    })
  }

  requests(pending: Pending, xid: string): RequestTrace | null {
    const parent = this.#parentOf(pending, xid, false)
    if (!parent) return null
    return new RequestTrace(this.#tracing, pending, xid, parent, traceTime(), false, endsTransaction(pending.type))
  }

  /** The parent of phase-two calls; null if the transaction is not traced. */
  contextOf(xid: string): SpanContext | null {
    return this.#contextOf(xid, '', false)
  }

  /** A begin without a transaction is a trace of its own, unless the client has one. */
  #failed(pending: Pending, since: number): RequestTrace | null {
    const client = this.#followed(pending.traceparent)
    const isTraced = client ? isSampled(client) : this.#tracing.sample(pending.arrivedAt)
    return isTraced ? new RequestTrace(this.#tracing, pending, '', client ?? NO_PARENT, since) : null
  }

  /** The context of a client whose decision counts. */
  #followed(traceparent: string): SpanContext | null {
    return this.#tracing.followsClients ? parseTraceparent(traceparent) : null
  }

  #parentOf({ traceparent }: Pending, xid: string, isBegin: boolean): SpanContext | null {
    const context = this.#contextOf(xid, traceparent, isBegin)
    const client = this.#followed(traceparent)
    return client ? (isSampled(client) ? client : null) : context
  }

  #contextOf(xid: string, traceparent: string, isBegin: boolean): SpanContext | null {
    // The lock query of a local transaction has no XID.
    if (xid === '') return null
    let origin = this.#origins.get(xid)
    if (origin === undefined) {
      const client = this.#followed(traceparent)
      const isTraced = client ? isSampled(client) : this.#tracing.sampleByXid(xid, isBegin, traceTime())
      this.#origins.set(xid, (origin = isTraced ? traceparent : null))
    }
    return origin === null ? null : this.#tracing.contextOf(xid, origin, true)
  }

  /**
   * The transaction's own span, the parent of all others. It covers only the begin: nobody sees the end of every transaction, and now no other gateway
   * can know the XID yet. So there is exactly one such span, and it is sent before any span that needs it.
   */
  #addTransaction({ traceparent, client, bytes, start, end, dialect }: Pending, xid: string, since: number): void {
    const { transactionName } = readBody(new Reader(bytes, start, end), dialect) as MessageOf<typeof GlobalBegin>
    this.#tracing
      .transactionSpan(xid, traceparent, since)
      ?.setAttribute(Attribute.Xid, xid)
      .setAttribute(Attribute.Name, transactionName)
      .setAttribute(Attribute.Application, client.applicationId)
      .setAttribute(Attribute.Group, client.transactionServiceGroup)
      .end(traceTime())
  }
}
