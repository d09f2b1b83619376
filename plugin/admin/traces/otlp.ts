// Encodes a trace as OTLP JSON, which collectors accept and Jaeger opens.
import type { Value, Values } from '../../../tc-core/telemetry/span.ts'
import { Attribute } from '../../../tc-core/telemetry/span-names.ts'
import { LIBRARY } from '../../../tc-core/telemetry/tracing.ts'
import { criticalPath, sharesOf } from './critical-path.ts'
import type { ProcessSpan, Trace } from './gather.ts'
import { errorOf, treeOf } from './tree.ts'

const STATUS_ERROR = 2

function anyValue(value: Value): object {
  if (Array.isArray(value)) return { arrayValue: { values: value.map(anyValue) } }
  if (typeof value === 'number') return Number.isInteger(value) ? { intValue: String(value) } : { doubleValue: value }
  return typeof value === 'string' ? { stringValue: value } : { boolValue: value }
}

const pairs = (values: Values) => Object.entries(values).map(([key, value]) => ({ key, value: anyValue(value) }))
const nanos = (ms: number) => `${Math.round(ms * 1000)}000`

function spanOf(span: ProcessSpan): object {
  return {
    traceId: span.trace,
    spanId: span.id,
    ...(span.parent !== '' && { parentSpanId: span.parent }),
    name: span.name,
    // In OTLP, 0 means unspecified.
    kind: span.kind + 1,
    startTimeUnixNano: nanos(span.start),
    endTimeUnixNano: nanos(span.end),
    attributes: pairs(span.attributes),
    events: span.events.map(({ name, at, attributes }) => ({
      name,
      timeUnixNano: nanos(at),
      attributes: pairs(attributes)
    })),
    links: span.links.map(({ trace, id }) => ({ traceId: trace, spanId: id })),
    status: errorOf(span) === '' ? {} : { code: STATUS_ERROR, message: span.message }
  }
}

/** The spans have the times and the marks that the console shows. Its placeholders for missing spans are left out. */
export function otlpOf(trace: Trace): object {
  const { givenUp, unconfirmed } = trace.head
  const nodes = treeOf(trace)
  const unknown = sharesOf(criticalPath(trace, nodes)).find(({ kind }) => kind === 'unknown')
  const marks = {
    ...(givenUp && { [Attribute.GivenUp]: true }),
    ...(unconfirmed && { [Attribute.Unconfirmed]: true }),
    ...(unknown && { [Attribute.UnknownMs]: Math.round(unknown.ms) })
  }
  const root = { ...nodes[0]!, attributes: { ...nodes[0]!.attributes, ...marks } }
  const spans = [root, ...nodes.slice(1)].filter((node) => node.trace !== '')
  const resourceSpans = Array.from(
    Map.groupBy(spans, ({ process }) => process),
    ([process, own]) => ({
      resource: { attributes: pairs({ 'service.name': LIBRARY, 'service.instance.id': process || 'history' }) },
      scopeSpans: [{ scope: { name: LIBRARY }, spans: own.map(spanOf) }]
    })
  )
  return { resourceSpans }
}
