// GET /api/v1/traces: the dashboard of recent traces, and each of them. GET /api/v1/rollbacks has the same sources.
// The analysis is loaded at the first request, to keep the start short.

import type { FastifyInstance } from 'fastify'
import type { RefusalLog } from '../../../gateway/http/refusal-log.ts'
import type { OtherGateway } from '../../../gateway/operations/clients.ts'
import { NotAnswered } from '../../../gateway/operations/not-answered.ts'
import type { ServerCounts } from '../../../gateway/tracing/server-counts.ts'
import { traceTime } from '../../../tc-core/telemetry/tracing.ts'
import type { RollbackShares } from '../../config/options/rollback-shares.ts'
import { about, needs } from '../../http/route-options.ts'
import { Refused, useValidation } from '../../http/validation.ts'
import { XID_PARAM } from '../api/inputs.ts'
import { failingNames } from './failing-names.ts'
import { gatherFrom, type Source, spansRoute } from './gather.ts'
import { type Sources, shareServerCounts } from './sources.ts'
import { DASHBOARD, FAILING_NAMES, TRACE, TRACE_FILTER, type TraceFilter } from './views.ts'

const TRACES = '/api/v1/traces'
const OTLP = { type: 'object', description: 'An ExportTraceServiceRequest of OTLP' }

export interface TraceRoutesOptions extends Pick<Sources, 'operations' | 'leaders'> {
  readonly own: Source & { readonly counts: ServerCounts | null }
  readonly otherGateways: () => readonly OtherGateway[]
  /** The other gateways and the nodes. */
  readonly others: () => readonly OtherGateway[]
  readonly logRefusal: RefusalLog
  readonly rollbackShares: RollbackShares
}

type WithXid = { Params: { xid: string } }

export async function traceRoutes(
  scope: FastifyInstance,
  { own, others, otherGateways, operations, leaders, logRefusal, rollbackShares }: TraceRoutesOptions
): Promise<void> {
  useValidation(scope)
  scope.register(spansRoute, own)
  const gather = gatherFrom(own, others, logRefusal)
  const sources = { gather, operations, leaders, gateways: shareServerCounts(scope, own, otherGateways, logRefusal) }
  const recording = own.buffer !== null

  const all = { ...about('Where the time of recent transactions went', DASHBOARD), querystring: TRACE_FILTER }
  scope.get<{ Querystring: TraceFilter }>(TRACES, { ...needs('viewer'), schema: all }, async ({ query }) => {
    const { dashboardOf } = await import('./dashboard.ts')
    return { recording, ...(await dashboardOf(sources, query, traceTime())) }
  })

  const failing = about('The names whose recent transactions mostly roll back', FAILING_NAMES)
  scope.get('/api/v1/rollbacks', { ...needs('viewer'), schema: failing }, async () => {
    const { nameSources } = await import('./name-sources.ts')
    return failingNames(nameSources(sources, rollbackShares, traceTime()))
  })

  const find = async (xid: string) => {
    // While a fragment has no leader, its record is unavailable, but the spans can still be shown.
    const asked = operations
      .transaction(xid)
      .catch((error) => (error instanceof NotAnswered ? error : Promise.reject(error)))
    const [{ traces, unavailable }, record, { traceOf, openTrace }] = await Promise.all([
      gather({ xid }),
      asked,
      import('./recorded.ts')
    ])
    if (traces.length > 1) throw new Refused(400, `several transactions have the number ${xid}: give the whole XID`)
    if (record && !(record instanceof Error)) return { trace: traceOf(record, traces[0], traceTime()), unavailable }
    const begun = own.counts?.find(traces[0]?.head.xid ?? xid)
    if (begun && !begun.called) return { trace: openTrace(begun, traces[0], traceTime()), unavailable }
    if (traces[0]) return { trace: traces[0], unavailable }
    if (record) throw record
    const why = recording ? 'no process has its spans' : 'this gateway keeps no spans, see the option consoleTraces'
    const silent = unavailable.length > 0 ? `; no spans came from ${unavailable.join(', ')}` : ''
    throw new Refused(404, `there is no trace of ${xid}: the history does not have it, and ${why}${silent}`)
  }

  const one = { ...about('The trace of a transaction, with its critical path and cause', TRACE), params: XID_PARAM }
  scope.get<WithXid>(`${TRACES}/:xid`, { ...needs('viewer'), schema: one }, async ({ params }) => {
    const { trace, unavailable } = await find(params.xid)
    const { waterfallOf } = await import('./waterfall.ts')
    return waterfallOf(trace, unavailable)
  })

  const saved = { ...about('The trace of a transaction as OTLP JSON', OTLP), params: XID_PARAM }
  scope.get<WithXid>(`${TRACES}/:xid/otlp`, { ...needs('viewer'), schema: saved }, async ({ params }) => {
    const { otlpOf } = await import('./otlp.ts')
    const { trace } = await find(params.xid)
    if (trace.head.isUntimed) throw new Refused(404, `there are no spans of ${params.xid}: its times are lost`)
    return otlpOf(trace)
  })
}
