// The client's spans, and the W3C `traceparent` that links them to the coordinator's. Without an OpenTelemetry SDK in the process there are none.

import {
  type Attributes,
  context,
  isSpanContextValid,
  ROOT_CONTEXT,
  type Span,
  SpanKind,
  SpanStatusCode,
  trace
} from '@opentelemetry/api'
import { warnIfSdkIsIgnored } from '../../../tc-core/base/app-sdk.ts'
import type { Logger } from '../../../tc-core/base/logger.ts'
import { formatTraceparent, parseTraceparent } from '../../../tc-core/base/traceparent.ts'

/** Looked up each time, because the app may set up its SDK later. */
const tracer = () => trace.getTracer('fastify-seata/client')

const ifValid = (span: Span | undefined) => (span && isSpanContextValid(span.spanContext()) ? span : undefined)

export function checkSdk(log: Logger): void {
  warnIfSdkIsIgnored(() => ({ trace }), log)
}

export function activeSpan(): Span | undefined {
  return ifValid(trace.getActiveSpan())
}

/** A child of the active span. */
export function startSpan(name: string): Span | undefined {
  return ifValid(tracer().startSpan(name))
}

/** A span for a call of the coordinator. */
export function startServerSpan(name: string, traceparent: string, attributes: Attributes): Span | undefined {
  const parent = parseTraceparent(traceparent)
  if (!parent) return undefined
  const options = { kind: SpanKind.SERVER, attributes }
  return ifValid(tracer().startSpan(name, options, trace.setSpanContext(ROOT_CONTEXT, parent)))
}

export function inSpan<T>(span: Span | undefined, callback: () => T): T {
  return span ? context.with(trace.setSpan(context.active(), span), callback) : callback()
}

export function endSpan(span: Span, attributes: Attributes, hasFailed: boolean): void {
  span.setAttributes(attributes)
  if (hasFailed) span.setStatus({ code: SpanStatusCode.ERROR })
  span.end()
}

/** Empty without a span. */
export function traceparentOf(span: Span | undefined): string {
  return span ? formatTraceparent(span.spanContext()) : ''
}
