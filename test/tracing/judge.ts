// Checks the spans of a run: one trace for each transaction, no span without its parent, nested times, and every hop.
import { rootSpanIdOf, traceIdOf } from '../../tc-core/base/trace-context.ts'
import type { ReceivedSpan } from './receiver.ts'

export interface Kill {
  readonly node: string
  /** Unix time (ms). */
  readonly at: number
}

export interface Run {
  readonly spans: readonly ReceivedSpan[]
  /** Processes that were killed. Spans that they had not sent are lost. */
  readonly kills?: readonly Kill[]
  /** How long a process keeps spans before it sends them (ms). */
  readonly delay: number
}

/** The clocks of two processes on one machine may differ by this much (ms). */
const SKEW_MS = 5

const ROOT = 'seata.transaction'

/** A transaction, as its spans show it. */
export interface Story {
  readonly xid: string
  readonly traceId: string
  readonly spans: readonly ReceivedSpan[]
  readonly root: ReceivedSpan | undefined
  /** The transaction's own span was lost with a killed process. */
  readonly rootLost: boolean
}

/** For each kill, the period (Unix ms) whose spans may be lost. On a busy machine a process is behind, so the last span that has arrived counts. */
export function losses({ spans, kills = [], delay }: Run): { from: number; to: number }[] {
  return kills.map(({ node, at }) => {
    const sent = spans.reduce((last, { from, end }) => (from === node && end < at ? Math.max(last, end) : last), 0)
    return { from: (sent || at) - 2 * delay - 500, to: at }
  })
}

export function stories(run: Run): Story[] {
  const lost = losses(run)
  return [...Map.groupBy(run.spans, ({ traceId }) => traceId)].map(([traceId, own]) => {
    const xid = String(own.find(({ attributes }) => attributes['seata.xid'])?.attributes['seata.xid'] ?? '')
    const root = own.find(({ name }) => name === ROOT)
    const last = Math.max(...own.map(({ end }) => end))
    const first = Math.min(...own.map(({ start }) => start))
    const rootLost = !root && lost.some(({ from, to }) => last > from && first < to)
    return { xid, traceId, spans: own, root, rootLost }
  })
}

/** Returns what is wrong with the spans; empty if nothing is. */
export function complaints(run: Run): string[] {
  const found: string[] = []
  const all = stories(run)
  const traceOf = new Map<string, string>()
  for (const { xid, traceId, spans, root, rootLost } of all) {
    const say = (text: string) => found.push(`${xid || traceId}: ${text}`)
    const before = traceOf.get(xid)
    if (before !== undefined) say(`has two traces, ${before} and ${traceId}`)
    traceOf.set(xid, traceId)
    for (const { name, attributes } of spans) {
      if (attributes['seata.xid'] !== undefined && attributes['seata.xid'] !== xid)
        say(`${name} of ${attributes['seata.xid']} is in its trace`)
    }
    const roots = spans.filter(({ name }) => name === ROOT)
    if (roots.length > 1) say(`is ${roots.length} spans itself`)
    if (roots.length === 0 && !rootLost) say('is no span itself')
    if (root && root.parentId === '' && root.traceId !== traceIdOf(xid)) say('its trace does not follow from its XID')
    const byId = new Map(spans.map((span) => [span.spanId, span]))
    if (byId.size !== spans.length) say('two spans have one id')
    for (const span of spans) {
      if (span.parentId === '') {
        if (span !== root) say(`${span.name} has no parent`)
        continue
      }
      const parent = byId.get(span.parentId)
      if (parent) {
        const why = nesting(span, parent)
        if (why) say(`${span.name} of ${span.from} ${why} ${parent.name} of ${parent.from}`)
      } else if (span !== root && !(rootLost && span.parentId === rootSpanIdOf(xid))) {
        say(`${span.name} of ${span.from} is an orphan`)
      }
    }
  }
  return found
}

/** A transaction ends when its end is in the log. The answer to the client comes a moment later, and so do answers to status requests. */
function nesting(span: ReceivedSpan, parent: ReceivedSpan): string | null {
  if (span.end < span.start) return 'ends before it begins, in'
  const anew = span.events.some(({ name }) => name === 'seata.begin.proposed.anew')
  if (span.start < parent.start - SKEW_MS && !anew) return `begins ${(parent.start - span.start).toFixed(1)} ms before`
  // A gateway gives up a leader as soon as there is another one. What the former leader still does ends later.
  const isOpen = parent.name === ROOT || parent.attributes['error.type'] === 'lost'
  if (!isOpen && span.end > parent.end + SKEW_MS) return `ends ${(span.end - parent.end).toFixed(1)} ms after`
  return null
}

/** The names of a transaction's spans, each with that of its parent: `parent > name`. */
export function edges({ spans }: Story): Set<string> {
  const names = new Map(spans.map(({ spanId, name }) => [spanId, name]))
  return new Set(spans.map(({ parentId, name }) => `${names.get(parentId) ?? ''} > ${name}`))
}

/** The call to the store that wrote the record with a request's effects. It has a link to the request's append. */
export function storeCallOf(append: ReceivedSpan, spans: readonly ReceivedSpan[]): ReceivedSpan | undefined {
  return spans.find(
    ({ attributes, links }) => attributes['db.operation.name'] && links.some(({ spanId }) => spanId === append.spanId)
  )
}
