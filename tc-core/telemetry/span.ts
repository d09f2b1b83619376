// A span. It goes to the buffer of this process, to an OpenTelemetry SDK, or to both.
import type { Span as SdkSpan, SpanContext } from '@opentelemetry/api'
import { type LabelTexts, labelAttributes } from '../wire/labels.ts'
import type { SpanKind } from './span-names.ts'

export type Value = string | number | boolean | number[]
export type Values = Record<string, Value>

export interface Parent extends SpanContext {
  /** This span and those below it are only for the console. */
  readonly isLocal?: boolean
}

export interface SpanEvent {
  readonly name: string
  readonly at: number
  readonly attributes: Values
}

export interface SpanSink {
  add(span: Span, end: number): void
}

/** `SpanStatusCode.ERROR`, without loading the API. */
const ERROR = 2
/** The most events of a span. A store that is down adds one with each retry. */
const MAX_EVENTS = 64
const NO_LINKS: readonly SpanContext[] = []

export class Span {
  /** The transaction under which the buffer keeps the span; empty if there is none. */
  xid: string
  readonly name: string
  readonly kind: SpanKind
  readonly context: Parent
  readonly start: number
  parentId = ''
  links = NO_LINKS
  /** Alternating names and values, which is cheaper than an object. */
  readonly attributes: Value[] = []
  readonly events: SpanEvent[] = []
  message = ''
  readonly #exported: SdkSpan | null
  readonly #buffer: SpanSink | null

  constructor(
    xid: string,
    name: string,
    kind: SpanKind,
    context: Parent,
    start: number,
    exported: SdkSpan | null,
    buffer: SpanSink | null
  ) {
    this.xid = xid
    this.name = name
    this.kind = kind
    this.context = context
    this.start = start
    this.#exported = exported
    this.#buffer = buffer
  }

  attribute(name: string): Value | undefined {
    const { attributes } = this
    for (let i = attributes.length - 2; i >= 0; i -= 2) if (attributes[i] === name) return attributes[i + 1]
    return undefined
  }

  setAttribute(name: string, value: Value): this {
    this.attributes.push(name, value)
    this.#exported?.setAttribute(name, value)
    return this
  }

  setLabels(labels: LabelTexts | undefined): this {
    if (labels) for (const [name, value] of Object.entries(labelAttributes(labels))) this.setAttribute(name, value)
    return this
  }

  addEvent(name: string, attributes: Values, at: number): this {
    if (this.events.length < MAX_EVENTS) this.events.push({ name, at, attributes })
    this.#exported?.addEvent(name, attributes, at)
    return this
  }

  /** Marks it as failed, according to OpenTelemetry's conventions. */
  fail(type: string, message = ''): this {
    this.message = message
    this.#exported?.setStatus({ code: ERROR, ...(message !== '' && { message }) })
    return this.setAttribute('error.type', type)
  }

  end(now: number): void {
    this.#exported?.end(now)
    this.#buffer?.add(this, now)
  }
}
