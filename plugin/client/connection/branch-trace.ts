// The spans of a branch's phase two. The coordinator's calls carry no trace context, so the context of the branch's
// registration is kept for them.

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
import { formatTraceparent, isSampled } from '../../../tc-core/base/traceparent.ts'
import { branchStatusName } from '../../../tc-core/wire/messages/codes.ts'
import { messageOf, reasonOf } from '../common/reasons.ts'
import { activeSpan, tracer } from '../common/tracing.ts'
import type { PhaseTwoResult } from './resource.ts'

/** How one call of a handler has ended. */
export interface Attempt {
  readonly result: PhaseTwoResult
  /** The resource has answered `again`, and has not thrown. */
  readonly isNotYet?: boolean
  /** See BranchStatus. */
  readonly status: number
  readonly why: unknown
}

export class BranchTrace {
  readonly #parent: SpanContext
  /** Only the baggage is kept, because the whole context may keep a request in memory. */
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
    // The SDK of a gateway, which calls HTTP participants, would export a span whatever its parent says.
    const isWanted = isSampled(this.#parent)
    const isTraced = isWanted && isTracedAttempt(++this.#attempts)
    const span = isTraced ? start() : trace.wrapSpanContext(unsampled(this.#parent))
    const own = isSpanContextValid(span.spanContext()) ? span.spanContext() : this.#parent
    const around = this.#baggage ? propagation.setBaggage(context.active(), this.#baggage) : context.active()
    const attempt = await context.with(trace.setSpan(around, span), () => handle(formatTraceparent(own)))
    if (isTraced) end(span, attempt)
    else if (isWanted && attempt.result !== 'again') end(start({ startTime }), attempt)
    return attempt
  }
}

/**
 * Below this parent, the handler's own queries and calls make no spans either. Sentry would sample anew below a remote
 * parent, and prefers the decision in its `tracestate` to the flags.
 */
function unsampled(parent: SpanContext): SpanContext {
  const { traceId, spanId } = parent
  return isSampled(parent) ? { traceId, spanId, traceFlags: 0 } : { ...parent, isRemote: false }
}

function end(span: Span, { result, status, why }: Attempt): void {
  span.setAttribute('seata.branch.status', status).setAttribute('rpc.status_code', branchStatusName(status))
  if (result !== 'done') {
    const [name, message] = [reasonOf(why) || '_OTHER', messageOf(why)]
    span.setAttribute('error.type', name).setStatus({ code: SpanStatusCode.ERROR, message })
    // Without the stack, which repeats the whole message. The log has it.
    if (typeof why === 'object') span.recordException({ name, message })
  }
  span.end()
}
