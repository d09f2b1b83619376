// Traces as the API shows them, as JSON schemas.
import { flag, list, number, object, oneOf, type TypeOf, text, time, whole } from '../../../tc-core/base/json-schema.ts'

export const OUTCOMES = ['committed', 'failed', 'stuck', 'finished', 'open'] as const
export const KINDS = ['application', 'gateway', 'leader', 'coordinator', 'store', 'locks', 'rm', 'unknown'] as const
export type Kind = (typeof KINDS)[number]

const VALUES = {
  type: 'object',
  description: 'Values by name',
  additionalProperties: { description: 'A text, number, flag or list of numbers' }
} as const

const kind = oneOf(
  KINDS,
  'Who takes the time. gateway includes the network, leader is the wait for one, and unknown has no spans'
)
const SHARE = object({ kind, resource: text('For rm'), ms: number('On the critical path') }, 'A part of the time')
const CAUSE = object(
  { code: text('Kind of the sentence'), text: text('In English'), values: VALUES },
  'Why it failed, or what took most of its time'
)
const unavailable = list(text('Name'), 'Processes whose spans are missing, because they do not answer or are too old')

const summary = {
  xid: text('Id of the transaction'),
  name: text('Its name'),
  application: text('Of its TM'),
  status: text('The last known status; empty if nothing is decided'),
  outcome: oneOf(
    OUTCOMES,
    'failed: refused or rolled back. stuck: phase two of a commit was failing when last seen. finished: a saga has ended without naming its outcome'
  ),
  start: number('Unix time in ms'),
  ms: number('Duration so far')
}
const SUMMARY = object(summary, 'A trace', { cause: CAUSE })

const offset = number('After the start of the trace (ms)')
const ROW = object(
  {
    id: text('Id of the span'),
    depth: whole('Number of spans above it'),
    name: text('Its name; empty if it is missing and not known'),
    subject: text('The resource, node or name that it is about'),
    process: text('Who made it'),
    kind,
    from: offset,
    ms: number('Duration'),
    missing: flag('Other spans show that it existed. Its times are taken from them'),
    error: text('Why it failed; empty if it did not'),
    attributes: VALUES,
    events: list(object({ name: text('Its name'), at: offset, attributes: VALUES }, 'An event'), 'What happened'),
    critical: list(object({ from: offset, to: offset, kind }, 'A period'), 'When the transaction waited for this span')
  },
  'A span'
)

export const TRACE = object(
  {
    ...summary,
    trace: text('Id of the trace'),
    cause: CAUSE,
    outline: flag('It was not sampled, so it has only some spans'),
    dropped: whole('Spans for which there was no room'),
    shares: list(SHARE, 'The largest first'),
    spans: list(ROW, 'Each is followed by those below it'),
    unavailable
  },
  'The trace of a transaction'
)

const latency = { p50: number('Median duration (ms)'), p99: number('99th percentile (ms)') }
const figures = {
  count: number('Transactions'),
  rate: number('Per second'),
  failures: number('Those that failed'),
  ...latency
}
const USE = object(
  {
    application: text('Of the RM'),
    resource: text('Its resource'),
    callers: list(text('Name'), 'Applications that began the transactions'),
    calls: number('Calls of phase two'),
    failures: number('Those that failed'),
    conflicts: number('Requests that were refused a row'),
    ...latency
  },
  'An application with one of its resources'
)

export const DASHBOARD = object(
  {
    recording: flag('This gateway keeps spans'),
    from: number('Start of the period (Unix time in ms)'),
    to: number('Its end'),
    traces: whole('Traces that fit'),
    sampled: flag('The figures are estimates from a sample'),
    sample: whole('Traces behind `total` and `names`'),
    examined: whole('Traces behind `shares` and `map`'),
    total: object(figures, 'All transactions'),
    names: list(object({ name: text('Name'), ...figures }, 'Transactions of one name'), 'The most frequent first'),
    points: list(SUMMARY, 'Up to 1,000 traces: slow ones, failed ones and a sample'),
    slowest: list(SUMMARY, 'The slowest first'),
    failed: list(SUMMARY, 'The newest first'),
    shares: list(SHARE, 'Of an average transaction, the largest first'),
    map: list(USE, 'The most used first'),
    unavailable
  },
  'Where the time of recent transactions went'
)

export const TRACE_FILTER = object({}, 'Which traces', {
  application: text('Part of the name of an application that took part'),
  name: text('Part of the name of the transaction'),
  outcome: summary.outcome,
  minMs: number('Shortest duration'),
  maxMs: number('Longest duration'),
  range: whole('How far back, without `from` (ms)', { minimum: 1, default: 900_000 }),
  from: time('Begun after'),
  to: time('Begun before')
})

export type Share = TypeOf<typeof SHARE>
export type Cause = TypeOf<typeof CAUSE>
export type TraceSummary = TypeOf<typeof SUMMARY>
export type SpanRow = TypeOf<typeof ROW>
export type TraceView = TypeOf<typeof TRACE>
export type ResourceUse = TypeOf<typeof USE>
export type Dashboard = TypeOf<typeof DASHBOARD>
export type TraceFilter = TypeOf<typeof TRACE_FILTER> & { readonly range: number }
