// A trace as text: its cause, a lane for each service, and a waterfall of its spans.
import { Attribute } from '../../../tc-core/telemetry/span-names.ts'
import { msText } from '../../admin/traces/sentences.ts'
import type { Lane, SpanRow, TraceView } from '../../admin/traces/views.ts'
import { plain, short, table } from '../common/terminal.ts'
import { labelsText, markTexts, statusText } from './views.ts'

const WIDTH = 30

function barOf({ from, ms, critical }: SpanRow, total: number): string {
  const step = (total || 1) / WIDTH
  const cells = Array.from({ length: WIDTH }, (_, i) => {
    const middle = (i + 0.5) * step
    if (critical.some((period) => period.from <= middle && middle < period.to)) return '#'
    return from < (i + 1) * step && from + ms >= i * step ? '-' : ' '
  })
  return `|${cells.join('')}|`
}

const SIGNS = { work: '1', shared: '?', commit: '2', rollback: '2', cleanup: ' ', wait: '.' } as const

function laneOf({ service, ms, bars }: Lane, total: number): string[] {
  const cells = Array.from({ length: WIDTH }, (_, i) => {
    const middle = ((i + 0.5) * total) / WIDTH
    const bar = bars.find(({ from, to }) => from <= middle && middle < to)
    return bar ? SIGNS[bar.phase] : ' '
  })
  return [
    short(service || (bars[0]?.kind === 'unknown' ? '(unknown)' : '(no service)'), 40),
    msText(ms),
    `|${cells.join('')}|`
  ]
}

export function traceText(trace: TraceView): string[] {
  const { xid, name, application, status, outcome, ms, cause, spans, outline, dropped, unavailable } = trace
  const head = [
    `${plain(xid)}: ${plain(name)} of ${plain(application)}, ${statusText({ ...trace, status: status || outcome })}, ${ms === null ? 'duration unknown' : `${msText(ms)} ms`}`,
    `${plain(cause.text)}.`,
    ...markTexts(trace),
    ...(trace.labels ? [`Labels: ${labelsText(trace)}`] : [])
  ]
  if (ms === null) return head
  const rows = spans.map((span) => [
    `${'  '.repeat(span.depth)}${plain(span.name || '?')} ${short(span.subject, 40)}`,
    short(span.process, 30),
    msText(span.from),
    span.attributes[Attribute.Untimed] ? 'unknown' : msText(span.ms),
    barOf(span, ms),
    span.missing ? 'missing' : short(span.error, 120)
  ])
  return [
    ...head,
    '',
    ...table(['SERVICE', 'MS', 'PHASE'], trace.lanes?.map((lane) => laneOf(lane, ms)) ?? []),
    '',
    ...table(['SPAN', 'PROCESS', 'START', 'MS', '# CRITICAL PATH', 'PROBLEM'], rows),
    ...(outcome === 'open' ? ['Its end is not known yet. Requests and calls appear when they are answered.'] : []),
    ...(outcome === 'stuck' && !trace.recorded ? ['It may have committed since: tx show has its current status.'] : []),
    ...(outline
      ? [
          'It was not sampled or its spans are gone, so the times of services include those of the network and the store.'
        ]
      : []),
    ...(dropped > 0 ? [`${dropped} spans were dropped.`] : []),
    ...(unavailable.length > 0 ? [`Not complete, because no spans came from ${unavailable.map(plain).join(', ')}`] : [])
  ]
}
