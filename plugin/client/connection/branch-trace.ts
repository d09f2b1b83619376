// The spans of a branch's phase two. Calls carry no trace context, so that of the registration is kept.
import {
  type Attributes,
  context,
  isSpanContextValid,
  propagation,
  ROOT_CONTEXT,
  type Span,
  type SpanContext,
  SpanKind,
  SpanStatusCode,
  trace
} from '@opentelemetry/api'
import { isTracedAttempt } from '../../../tc-core/base/traced-attempts.ts'
import { formatTraceparent } from '../../../tc-core/base/traceparent.ts'
import { messageOf, reasonOf } from '../common/reasons.ts'
import { activeSpan, tracer } from '../common/tracing.ts'
import type { PhaseTwoResult } from './resource.ts'

/** How one call of a handler has ended. */
export interface Attempt {
  readonly result: PhaseTwoResult
  /** See BranchStatus. */
  readonly status: number
  readonly why: unknown
}

export class BranchTrace {
  readonly #parent: SpanContext
  /** Not the whole context, which may keep a request in memory. */
  readonly #baggage = propagation.getActiveBaggage()
  #attempts = 0

  /** Call this in the context of the registration. */
  constructor(parent: SpanContext) {
    const { traceId, traceState } = activeSpan()?.spanContext() ?? {}
    this.#parent = traceState && traceId === parent.traceId ? { ...parent, traceState } : parent
  }

  /** @param handle never rejects */
  async run(name: string, attributes: Attributes, handle: (traceparent: string) => Promise<Attempt>): Promise<Attempt> {
    const options = { kind: SpanKind.SERVER, attributes }
    const start = (more = {}) =>
      tracer().startSpan(name, { ...options, ...more }, trace.setSpanContext(ROOT_CONTEXT, this.#parent))
    const startTime = Date.now()
    const isTraced = isTracedAttempt(++this.#attempts)
    // Below an unsampled parent, the handler's own queries and calls make no spans either.
    const span = isTraced ? start() : trace.wrapSpanContext({ ...this.#parent, traceFlags: 0 })
    const own = isSpanContextValid(span.spanContext()) ? span.spanContext() : this.#parent
    const around = this.#baggage ? propagation.setBaggage(context.active(), this.#baggage) : context.active()
    const attempt = await context.with(trace.setSpan(around, span), () => handle(formatTraceparent(own)))
    if (isTraced) end(span, attempt)
    else if (attempt.result !== 'again') end(start({ startTime }), attempt)
    return attempt
  }
}

function end(span: Span, { result, status, why }: Attempt): void {
  span.setAttribute('seata.branch.status', status)
  if (result !== 'done') {
    const [name, message] = [reasonOf(why) || '_OTHER', messageOf(why)]
    span.setAttribute('error.type', name).setStatus({ code: SpanStatusCode.ERROR, message })
    // Without the stack, which repeats the whole message. The log has it.
    if (typeof why === 'object') span.recordException({ name, message })
  }
  span.end()
}
