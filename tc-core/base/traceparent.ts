// The W3C `traceparent`, which carries the context of a span from one process to another.
import type { SpanContext } from '@opentelemetry/api'

const TRACEPARENT = /^[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$/
export const NO_TRACE = '0'.repeat(32)
export const NO_SPAN = '0'.repeat(16)
const SAMPLED = 1

/**
 * Parses a traceparent of any version of W3C Trace Context. Returns null if it is invalid, as the recommendation
 * requires.
 */
export function parseTraceparent(text: string | null | undefined): SpanContext | null {
  if (!text || !TRACEPARENT.test(text.slice(0, 55)) || text.startsWith('ff')) return null
  if (text.length > 55 && (text.startsWith('00') || text[55] !== '-')) return null
  const traceId = text.slice(3, 35)
  const spanId = text.slice(36, 52)
  if (traceId === NO_TRACE || spanId === NO_SPAN) return null
  return { traceId, spanId, traceFlags: Number.parseInt(text.slice(53, 55), 16) & SAMPLED, isRemote: true }
}

export function formatTraceparent({ traceId, spanId, traceFlags }: SpanContext): string {
  return `00-${traceId}-${spanId}-0${traceFlags & SAMPLED}`
}

export function isSampled(context: SpanContext): boolean {
  return (context.traceFlags & SAMPLED) !== 0
}
