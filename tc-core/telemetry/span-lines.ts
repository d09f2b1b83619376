// A span as a short line of JSON. Lines never leave their process, so names are replaced by numbers.
import type { Span, SpanEvent, Value, Values } from './span.ts'
import { shortened } from './trace-head.ts'

export interface RecordedSpan {
  readonly trace: string
  readonly id: string
  readonly parent: string
  readonly name: string
  readonly kind: number
  /** Unix ms. */
  readonly start: number
  readonly end: number
  readonly attributes: Values
  readonly events: readonly SpanEvent[]
  readonly links: readonly { readonly trace: string; readonly id: string }[]
  /** Why the span failed. */
  readonly message: string
}

/** What the spans of a trace have in common. */
export interface Base {
  readonly traceId: string
  readonly since: number
}

const MAX_TEXT = 400
const MAX_LINKS = 8

/** The names by their numbers. All names are written in our code, so there are few. */
const names: string[] = []
const numbers = new Map<string, number>()

function numberOf(name: string): number {
  let number = numbers.get(name)
  if (number === undefined) numbers.set(name, (number = names.push(name) - 1))
  return number
}

const short = (value: Value) => (typeof value === 'string' ? shortened(value, MAX_TEXT) : value)
const packed = (pairs: Value[]) => pairs.map((one, i) => (i % 2 === 0 ? numberOf(one as string) : short(one)))

function packedEvent({ name, at, attributes }: SpanEvent, since: number): Value[] {
  const list: Value[] = [numberOf(name), micros(at, since)]
  for (const key in attributes) list.push(numberOf(key), short(attributes[key]!))
  return list
}

const micros = (at: number, since: number) => Math.round((at - since) * 1000)

function unpacked(pairs: readonly Value[]): Values {
  const values: Values = {}
  for (let i = 0; i < pairs.length; i += 2) values[names[pairs[i] as number]!] = pairs[i + 1]!
  return values
}

export function lineOf(span: Span, end: number, { traceId, since }: Base): string {
  const { context } = span
  return JSON.stringify([
    context.traceId === traceId ? '' : context.traceId,
    context.spanId,
    span.parentId,
    numberOf(span.name),
    span.kind,
    micros(span.start, since),
    micros(end, since),
    packed(span.attributes),
    span.events.map((event) => packedEvent(event, since)),
    span.links.slice(0, MAX_LINKS).map((link) => link.traceId + link.spanId),
    short(span.message)
  ])
}

export function spanIn(line: string, { traceId, since }: Base): RecordedSpan {
  const [trace, id, parent, name, kind, start, end, attributes, events, links, message] = JSON.parse(line)
  return {
    trace: trace || traceId,
    id,
    parent,
    name: names[name]!,
    kind,
    start: since + start / 1000,
    end: since + end / 1000,
    attributes: unpacked(attributes),
    events: events.map(([name, at, ...pairs]: [number, number, ...Value[]]) => ({
      name: names[name],
      at: since + at / 1000,
      attributes: unpacked(pairs)
    })),
    links: links.map((ids: string) => ({ trace: ids.slice(0, 32), id: ids.slice(32) })),
    message
  }
}
