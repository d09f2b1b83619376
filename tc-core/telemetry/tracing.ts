// Tracing: names of spans and attributes, the choice of traced transactions, and the only function that starts spans.
// It uses only OpenTelemetry's API; the given provider decides where spans go. See docs/tracing.md.
import type { Context, Link, Span, SpanContext, Tracer, TracerProvider } from '@opentelemetry/api'
import { lazy } from '../base/lazy.ts'
import { unixNow } from '../base/runtime.ts'
import { isSampled, parseTraceparent } from '../base/traceparent.ts'
import { GlobalStatus } from '../wire/messages/codes.ts'
import { isTraced } from '../wire/xid.ts'
import { SharedLimit } from './shared-limit.ts'
import { rankOf, rootSpanIdOf, traceIdOf } from './trace-context.ts'

/** The API has 50 modules, so it is loaded only if there is an SDK. This is its CommonJS build, which prom-client loads as well. */
export const openTelemetry = lazy<typeof import('@opentelemetry/api')>(import.meta, '@opentelemetry/api')

/** The values of the API's enum, available without loading it. */
export const SpanKind = { INTERNAL: 0, SERVER: 1, CLIENT: 2 } as const
export type SpanKind = (typeof SpanKind)[keyof typeof SpanKind]

/** Names of spans that are not calls. Calls are named `seata.TC/<request>` and `seata.RM/<request>`, store operations `<operation> <cluster>`. */
export const SpanName = {
  Transaction: 'seata.transaction',
  Park: 'seata.park',
  Link: 'seata.link',
  Step: 'seata.fragment.step',
  Append: 'seata.log.append',
  Read: 'seata.log.read',
  Homes: 'seata.lock.homes',
  Home: 'seata.lock.home'
} as const

/** Our own attributes. Attributes of OpenTelemetry's conventions are written literally where they are used. */
export const Attribute = {
  Xid: 'seata.xid',
  Name: 'seata.transaction.name',
  Application: 'seata.application.id',
  Group: 'seata.transaction.group',
  Status: 'seata.status',
  Reason: 'seata.reason',
  Cause: 'seata.cause',
  CauseRow: 'seata.cause.row',
  CauseHolder: 'seata.cause.holder',
  Console: 'seata.console.url',
  Branches: 'seata.branches',
  BranchId: 'seata.branch.id',
  BranchType: 'seata.branch.type',
  BranchStatus: 'seata.branch.status',
  Resource: 'seata.resource.id',
  Client: 'seata.client.id',
  Fragment: 'seata.fragment',
  Term: 'seata.term',
  Node: 'seata.node',
  Trigger: 'seata.trigger',
  Attempt: 'seata.attempt',
  Home: 'seata.home',
  Effects: 'seata.log.effects',
  Index: 'seata.log.index',
  Requests: 'seata.log.batch.requests',
  Bytes: 'seata.log.batch.bytes'
} as const

export const EventName = {
  Route: 'seata.route',
  Decision: 'seata.decision',
  Status: 'seata.status',
  Retry: 'seata.retry',
  LeaderChanged: 'seata.leader.changed',
  ProposedAnew: 'seata.begin.proposed.anew',
  StoreTrouble: 'seata.store.trouble',
  RmAnswer: 'seata.rm.answer'
} as const

/** Reasons to trace a transaction that was not sampled. */
export type Keep = 'rollback' | 'timeout' | 'slow'
export const KEEPS: readonly Keep[] = ['rollback', 'timeout', 'slow']

/** Sets the ids of the next span. docs/tracing.md explains how the SDK of an application gets it. */
export interface RootIds {
  next: { readonly traceId: string; readonly spanId: string } | null
}

export interface TracingOptions {
  /** Where spans go; null disables tracing. */
  readonly provider: TracerProvider | null
  /** Sampling ratio for transactions without a client's traceparent, 0 to 1. */
  readonly ratio?: number
  /** Whether a client's own sampling decision is followed (the default). If false, the ratio applies to all transactions. */
  readonly followsClients?: boolean
  /**
   * Maximum number of transactions per second that are traced. Further ones are not traced at all. The same limit applies separately to transactions
   * that are traced for a reason in `keep`.
   */
  readonly perSecond?: number
  readonly keep?: readonly Keep[]
  /** Duration from begin to end above which a transaction is slow (ms). */
  readonly slowMs?: number
  /** Null: the ids of spans cannot be chosen, so there is no span for the transaction itself. */
  readonly ids?: RootIds | null
  /** Of the web console, for a link from the span of a transaction to its page. */
  readonly consoleUrl?: string
}

const LIBRARY = 'fastify-seata'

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

/** Allows up to `max` events per second. */
class RateLimit {
  readonly #max: number
  #left = 0
  #until = 0

  constructor(max: number) {
    this.#max = max
  }

  take(now: number): boolean {
    if (now >= this.#until) {
      this.#until = now + 1000
      this.#left = this.#max
    }
    return this.#left-- > 0
  }
}

export class Tracing {
  /** The only check on the hot path. If it is false, nothing below is called and nothing is allocated. */
  readonly enabled: boolean
  readonly slowMs: number
  readonly followsClients: boolean
  readonly consoleUrl: string
  readonly #tracer: Tracer | null
  readonly #ratio: number
  readonly #sampledLimit: RateLimit
  readonly #keptLimit: RateLimit
  readonly #sharedLimit: SharedLimit
  readonly #keep: ReadonlySet<Keep>
  readonly #ids: RootIds | null

  constructor(options: TracingOptions) {
    const { provider, ratio = 1, perSecond = Number.POSITIVE_INFINITY, keep = [], ids = null } = options
    const { slowMs = Number.POSITIVE_INFINITY } = options
    this.enabled = provider !== null
    this.consoleUrl = options.consoleUrl ?? ''
    this.followsClients = options.followsClients ?? true
    this.#tracer = provider?.getTracer(LIBRARY) ?? null
    this.#ratio = ratio
    this.#sampledLimit = new RateLimit(perSecond)
    this.#keptLimit = new RateLimit(perSecond)
    this.#sharedLimit = new SharedLimit(perSecond)
    this.#keep = new Set(keep)
    this.slowMs = this.#keep.has('slow') ? slowMs : Number.POSITIVE_INFINITY
    this.#ids = ids
  }

  /** Whether each transaction has a span of its own. */
  get hasRoots(): boolean {
    return this.#ids !== null
  }

  /** Whether to trace a new transaction whose client made no sampling decision. */
  sample(now: number): boolean {
    if (this.#ratio < 1 && Math.random() >= this.#ratio) return false
    return this.#sampledLimit.take(now)
  }

  /**
   * The same for a transaction whose XID was chosen without us, so that it does not contain a decision. Gateways with the same ratio choose the same
   * transactions. Called once for each transaction.
   */
  sampleByXid(xid: string, beganHere: boolean, now: number): boolean {
    const rank = rankOf(xid)
    return rank < this.#ratio && this.#sharedLimit.take(rank / this.#ratio, beganHere, now)
  }

  /** Whether one more transaction that was not sampled may be traced after all. These have their own limit per second. */
  admitKept(now: number): boolean {
    return this.#keptLimit.take(now)
  }

  keeps(what: Keep): boolean {
    return this.#keep.has(what)
  }

  /**
   * The context of the transaction's own span, as the parent of others; null if the transaction is not traced. `origin` is the traceparent that the
   * client sent with its begin.
   */
  contextOf(xid: string, origin: string, kept = false): SpanContext | null {
    if (!kept && !isTraced(xid)) return null
    const client = origin === '' ? null : parseTraceparent(origin)
    // If the transaction has no span, the client's span is the parent.
    const spanId = client && !this.#ids ? client.spanId : rootSpanIdOf(xid)
    return { traceId: client?.traceId ?? traceIdOf(xid), spanId, traceFlags: 1, isRemote: true }
  }

  /** Starts a span. Set its attributes on the returned span: the SDK processes attributes that are passed to startSpan twice. */
  startSpan(name: string, kind: SpanKind, parent: SpanContext, startTime: number, links?: Link[]): Span {
    const options = links ? { kind, startTime, links } : { kind, startTime }
    return this.#tracer!.startSpan(name, options, openTelemetry().trace.setSpanContext(EMPTY_CONTEXT, parent))
  }

  /** Creates the transaction's own span when the transaction is over; the caller ends it. Null if ids cannot be chosen. */
  transactionSpan(xid: string, origin: string, startTime: number): Span | null {
    const ids = this.#ids
    if (!ids) return null
    const { trace, ROOT_CONTEXT } = openTelemetry()
    const client = origin === '' ? null : parseTraceparent(origin)
    const own = { traceId: client?.traceId ?? traceIdOf(xid), spanId: rootSpanIdOf(xid) }
    // A client's span that is not sampled is never exported, so it cannot be a parent.
    const parent = client && isSampled(client) ? trace.setSpanContext(ROOT_CONTEXT, client) : ROOT_CONTEXT
    ids.next = own
    const options = { kind: SpanKind.INTERNAL, startTime, root: parent === ROOT_CONTEXT }
    const span = this.#tracer!.startSpan(SpanName.Transaction, options, parent)
    ids.next = null
    return span
  }
}

export const NO_TRACING = new Tracing({ provider: null })

/** The `error.type` of a transaction that did not commit, by its status. */
export const NOT_COMMITTED: Readonly<Record<number, string | undefined>> = {
  [GlobalStatus.Rollbacked]: 'rolled-back',
  [GlobalStatus.TimeoutRollbacked]: 'timed-out'
}

/** Marks a span as failed, according to OpenTelemetry's conventions. */
export function markFailed(span: Span, type: string, message?: string): void {
  span.setAttribute('error.type', type)
  span.setStatus({ code: openTelemetry().SpanStatusCode.ERROR, ...(message !== undefined && { message }) })
}
