// Tracing: the choice of traced transactions, and the only functions that start spans. Spans go to the buffer of the
// console, and through OpenTelemetry's API to the given provider. See docs/guides/operate/tracing.md.

import type { Context, Span as SdkSpan, SpanContext, Tracer, TracerProvider } from '@opentelemetry/api'
import { lazy } from '../base/lazy.ts'
import { systemRuntime, unixNow } from '../base/runtime.ts'
import { randomSpanId, rankOf, rootSpanIdOf, traceIdOf } from '../base/trace-context.ts'
import { isSampled, parseTraceparent } from '../base/traceparent.ts'
import { parseClientId } from '../wire/client-id.ts'
import { BranchStatus, branchStatusName, GlobalStatus } from '../wire/messages/codes.ts'
import { isTraced } from '../wire/xid.ts'
import type { CountedNames } from './counted-names.ts'
import { consoleRate, Load, RateLimit, SLOW_MS, Slowest } from './sampling.ts'
import { SharedLimit } from './shared-limit.ts'
import { type Parent, Span } from './span.ts'
import type { SpanBuffer } from './span-buffer.ts'
import { Attribute, EventName, RM_CALL, SpanKind, SpanName } from './span-names.ts'

/**
 * The API has 50 modules, so it is loaded only if there is an SDK. This is its CommonJS build, which our metrics load
 * as well.
 */
export const openTelemetry = lazy<typeof import('@opentelemetry/api')>(import.meta, '@opentelemetry/api')

/** Reasons to trace a transaction that was not sampled. */
export type Keep = 'rollback' | 'timeout' | 'slow'
export const KEEPS: readonly Keep[] = ['rollback', 'timeout', 'slow']

/** Sets the ids of the next span, in an SDK that has this as its generator. */
export interface RootIds {
  next: { readonly traceId: string; readonly spanId: string } | null
}

export interface AppSampler {
  /** Whether the app wants one more trace. */
  sample(): boolean
  /** Whether the app accepts a trace that it has not chosen. */
  mayKeep(): boolean
}

export interface TracingOptions {
  /** Where spans are exported, and where the console finds them. Without either, nothing is traced. */
  readonly provider: TracerProvider | null
  readonly buffer?: SpanBuffer | null
  /** Counts all transactions, also if none is traced. */
  readonly names?: CountedNames | null
  /** Sampling ratio for transactions without a client's traceparent, 0 to 1. */
  readonly ratio?: number
  /** The sampler of an app's SDK, if the user has not set ours. It is asked about the same transactions as `ratio`. */
  readonly appSampler?: AppSampler | null
  /**
   * Whether a client's own sampling decision is followed (the default). If false, the ratio applies to all
   * transactions.
   */
  readonly followsClients?: boolean
  /**
   * Maximum number of transactions per second that are traced. Further ones are not traced at all. The same limit
   * applies separately to transactions that are traced for a reason in `keep`.
   */
  readonly perSecond?: number
  /** Applies only with a provider. */
  readonly keep?: readonly Keep[]
  /** Duration from begin to end above which a transaction is slow (ms). */
  readonly slowMs?: number
  /** Null: the ids of spans cannot be chosen, so the span of a transaction is not the parent of the others. */
  readonly ids?: RootIds | null
  /** The URL of the web console, for a link from the span of a transaction to its page. */
  readonly consoleUrl?: string
}

export const LIBRARY = 'fastify-seata'
/** When the load is estimated from requests, this many count as one transaction. */
const USUAL_REQUESTS = 6
/** Failed transactions a second that get an outline. */
const FAILURES_PER_SECOND = 10

/** Unix time in ms, with a fraction. All span times come from this clock, which transactions use as well. */
export const traceTime = unixNow

/** A context with one value, the parent of a span. OpenTelemetry's own implementation copies a map each time. */
class SingleValueContext implements Context {
  readonly #key: symbol
  readonly #value: unknown

  constructor(key: symbol, value: unknown) {
    this.#key = key
    this.#value = value
  }

  getValue(key: symbol): unknown {
    return key === this.#key ? this.#value : undefined
  }

  setValue(key: symbol, value: unknown): Context {
    if (this === EMPTY_CONTEXT || key === this.#key) return new SingleValueContext(key, value)
    return openTelemetry().ROOT_CONTEXT.setValue(this.#key, this.#value).setValue(key, value)
  }

  deleteValue(key: symbol): Context {
    return key === this.#key ? EMPTY_CONTEXT : this
  }
}

const EMPTY_CONTEXT = new SingleValueContext(Symbol('nothing'), undefined)

/**
 * Starts a span with these ids. The API has no way to choose them. An SDK without our generator returns the very
 * context that it later exports, so the ids are written into that.
 */
export function startWithIds(ids: RootIds, wanted: NonNullable<RootIds['next']>, start: () => SdkSpan): SdkSpan {
  ids.next = wanted
  const span = start()
  ids.next = null
  const context = span.spanContext()
  // An invalid context is a constant of the API.
  if (context.spanId !== wanted.spanId && openTelemetry().isSpanContextValid(context)) {
    Reflect.set(context, 'traceId', wanted.traceId)
    Reflect.set(context, 'spanId', wanted.spanId)
  }
  return span
}

interface RmCall {
  readonly xid: string
  readonly kind: keyof typeof RM_CALL
  readonly branchId: bigint
  /** The resource's name without its password. */
  readonly resourceId: string
  readonly clientId: string
}

export class Tracing {
  /** The only check on the hot path. If it is false, nothing below is called and nothing is allocated. */
  readonly enabled: boolean
  /** Spans leave the process. Only then do clients, logs and metrics learn of traces. */
  readonly exports: boolean
  readonly buffer: SpanBuffer | null
  readonly names: CountedNames | null
  /** The requests of clients, which the gateway counts. */
  readonly requests = new Load()
  readonly slowMs: number
  readonly followsClients: boolean
  readonly consoleUrl: string
  readonly #tracer: Tracer | null
  readonly #ratio: number
  readonly #appSampler: AppSampler | null
  readonly #perSecond: number
  readonly #begins = new Load()
  readonly #slowest = new Slowest()
  readonly #failures: RateLimit
  readonly #sampledLimit: RateLimit
  readonly #keptLimit: RateLimit
  readonly #sharedLimit: SharedLimit
  readonly #keep: ReadonlySet<Keep>
  readonly #ids: RootIds | null

  constructor(options: TracingOptions) {
    const { provider, ratio = 1, perSecond = Number.POSITIVE_INFINITY, keep = [], ids = null } = options
    const { slowMs = Number.POSITIVE_INFINITY } = options
    this.buffer = options.buffer ?? null
    this.names = options.names ?? null
    this.exports = provider !== null
    this.enabled = this.exports || this.buffer !== null
    this.#perSecond = perSecond
    this.#failures = new RateLimit(Math.min(perSecond, FAILURES_PER_SECOND))
    this.consoleUrl = options.consoleUrl ?? ''
    this.followsClients = options.followsClients ?? true
    this.#tracer = provider?.getTracer(LIBRARY) ?? null
    this.#ratio = ratio
    this.#appSampler = options.appSampler ?? null
    this.#sampledLimit = new RateLimit(perSecond)
    this.#keptLimit = new RateLimit(perSecond)
    this.#sharedLimit = new SharedLimit(this.#perSecond, this.exports)
    this.#keep = new Set(this.exports ? keep : [])
    this.slowMs = this.#keep.has('slow') ? slowMs : Number.POSITIVE_INFINITY
    this.#ids = ids
  }

  /** Whether the span of a transaction can be the parent of others. */
  get hasRoots(): boolean {
    return this.#ids !== null || !this.exports
  }

  /** Whether to trace a new transaction whose client has not decided. */
  sample(now: number): boolean {
    if (this.#ratio < 1 && Math.random() >= this.#ratio) return false
    if (this.#appSampler?.sample() === false) return false
    this.#begins.add(now)
    const load = Math.max(this.#begins.perSecond, this.exports ? 0 : this.requests.perSecond / USUAL_REQUESTS)
    const wanted = this.exports ? this.#perSecond : Math.min(this.#perSecond, consoleRate(load))
    // Choose at random, because the first transactions of each second are not typical.
    return Math.random() * load < wanted && this.#sampledLimit.take(now)
  }

  /**
   * Like `sample`, for a transaction whose XID was chosen without us, and so does not say whether it is traced.
   * Gateways with the same ratio choose the same transactions. Called once for each transaction.
   */
  sampleByXid(xid: string, beganHere: boolean, now: number): boolean {
    if (this.#appSampler?.sample() === false) return false
    const rank = rankOf(xid)
    return rank < this.#ratio && this.#sharedLimit.take(rank / this.#ratio, beganHere, now)
  }

  /**
   * Whether the console gets an outline of something that was not sampled, now that its duration and outcome are known.
   */
  wantsOutline(ms: number, hasFailed: boolean): boolean {
    if ((ms < SLOW_MS && !hasFailed) || !this.buffer || this.#perSecond === 0) return false
    // Under overload every transaction gets here, so the clock is read only once for each turn.
    const now = systemRuntime.now()
    return this.#slowest.take(ms, now) || (hasFailed && this.#failures.take(now))
  }

  /**
   * Whether one more transaction that was not sampled may be traced after all. These have their own limit per second.
   */
  admitKept(now: number): boolean {
    return this.#keptLimit.take(now)
  }

  mayKeep(): boolean {
    return this.#appSampler?.mayKeep() ?? true
  }

  keeps(what: Keep): boolean {
    return this.#keep.has(what)
  }

  /**
   * The context of the transaction's own span, as the parent of others; null if the transaction is not traced. `origin`
   * is the traceparent that the client sent with its begin.
   */
  contextOf(xid: string, origin: string, kept = false): SpanContext | null {
    if (!kept && !isTraced(xid)) return null
    const client = origin === '' ? null : parseTraceparent(origin)
    // If the transaction's span cannot be the parent, the client's is.
    const spanId = client && !this.hasRoots ? client.spanId : rootSpanIdOf(xid)
    return { traceId: client?.traceId ?? traceIdOf(xid), spanId, traceFlags: 1, isRemote: true }
  }

  /** Like `contextOf`, for spans that are not exported. */
  localContextOf(xid: string, origin = ''): Parent {
    const traceId = parseTraceparent(origin)?.traceId ?? traceIdOf(xid)
    return { traceId, spanId: rootSpanIdOf(xid), traceFlags: 1, isLocal: true }
  }

  startSpan(xid: string, name: string, kind: SpanKind, parent: Parent, startTime: number, links?: SpanContext[]): Span {
    let exported: SdkSpan | null = null
    if (this.#tracer && !parent.isLocal) {
      const options = links ? { kind, startTime, links: links.map((context) => ({ context })) } : { kind, startTime }
      exported = this.#tracer.startSpan(name, options, openTelemetry().trace.setSpanContext(EMPTY_CONTEXT, parent))
    }
    const context = exported?.spanContext() ?? {
      traceId: parent.traceId || randomSpanId() + randomSpanId(),
      spanId: randomSpanId(),
      traceFlags: 1,
      isLocal: parent.isLocal === true
    }
    const span = new Span(xid, name, kind, context, startTime, exported, this.buffer)
    span.parentId = parent.spanId
    if (links) span.links = links
    return span
  }

  startRmCall(call: RmCall, parent: Parent, startTime: number, links?: SpanContext[]): Span {
    const method = RM_CALL[call.kind]
    const { applicationId, ip } = parseClientId(call.clientId)
    const span = this.startSpan(call.xid, method, SpanKind.CLIENT, parent, startTime, links)
      .setAttribute('rpc.system.name', 'seata')
      .setAttribute('rpc.method', method)
      .setAttribute(Attribute.Xid, call.xid)
      .setAttribute(Attribute.BranchId, String(call.branchId))
      .setAttribute(Attribute.Resource, call.resourceId)
      .setAttribute(Attribute.Client, call.clientId)
      .setAttribute(Attribute.Application, applicationId)
      .setAttribute('peer.service', applicationId)
      .setAttribute('server.service.name', applicationId)
    return ip === '' ? span : span.setAttribute('server.address', ip)
  }

  /** Creates the transaction's own span when the transaction is over; the caller ends it. */
  transactionSpan(xid: string, origin: string, startTime: number, isLocal = false): Span {
    const own = this.localContextOf(xid, origin)
    const client = parseTraceparent(origin)
    // A client's span that is not sampled is never exported, so it cannot be a parent.
    const parent = client && isSampled(client) ? client : null
    const exported = this.#tracer && !isLocal ? this.#exportRoot(own, parent, startTime) : null
    const span = new Span(xid, SpanName.Transaction, SpanKind.INTERNAL, own, startTime, exported, this.buffer)
    span.parentId = parent?.spanId ?? ''
    return span.setAttribute(Attribute.Xid, xid).setAttribute(Attribute.Number, xid.slice(xid.lastIndexOf(':') + 1))
  }

  #exportRoot(own: SpanContext, parent: SpanContext | null, startTime: number): SdkSpan {
    const { trace, ROOT_CONTEXT } = openTelemetry()
    // If ids cannot be chosen, this span goes beside the other spans, so that the trace still shows the outcome.
    if (!this.#ids) {
      const above = parent ?? { traceId: own.traceId, spanId: own.spanId, traceFlags: 1, isRemote: true }
      return this.#tracer!.startSpan(SpanName.Transaction, { startTime }, trace.setSpanContext(ROOT_CONTEXT, above))
    }
    const options = { kind: SpanKind.INTERNAL, startTime, root: parent === null }
    const context = parent ? trace.setSpanContext(ROOT_CONTEXT, parent) : ROOT_CONTEXT
    const span = startWithIds(this.#ids, own, () => this.#tracer!.startSpan(SpanName.Transaction, options, context))
    if (parent || span.isRecording()) return span
    // The sampler of an app drops some spans without a parent, but has taken all below this one. With a parent, it
    // decides as it did for them.
    return this.#exportRoot(
      own,
      { traceId: own.traceId, spanId: randomSpanId(), traceFlags: 1, isRemote: true },
      startTime
    )
  }
}

export const NO_TRACING = new Tracing({ provider: null })

/** The `error.type` of a transaction that did not commit, by its status. */
export const NOT_COMMITTED: Readonly<Record<number, string | undefined>> = {
  [GlobalStatus.Rollbacked]: 'rolled-back',
  [GlobalStatus.TimeoutRollbacked]: 'timed-out'
}

export function isRmDone(outcome: number | string): boolean {
  return outcome === BranchStatus.PhaseTwo_Committed || outcome === BranchStatus.PhaseTwo_Rollbacked
}

/** No retry follows this outcome of a call. */
export function isLastAttempt(outcome: number | string): boolean {
  return (
    isRmDone(outcome) ||
    outcome === BranchStatus.PhaseTwo_CommitFailed_Unretryable ||
    outcome === BranchStatus.PhaseTwo_RollbackFailed_Unretryable
  )
}

/** @param outcome the RM's branch status, or why there is none */
export function endRmCall(span: Span, outcome: number | string, message = ''): void {
  const now = traceTime()
  if (typeof outcome === 'number')
    span
      .setAttribute('rpc.status_code', branchStatusName(outcome))
      .addEvent(EventName.RmAnswer, { [Attribute.BranchStatus]: outcome }, now)
  if (!isRmDone(outcome)) span.fail(typeof outcome === 'number' ? branchStatusName(outcome) : outcome, message)
  span.end(now)
}
