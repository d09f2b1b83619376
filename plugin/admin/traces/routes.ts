// GET /api/v1/traces: the dashboard of recent traces, and each of them. The analysis is loaded at the first request, to keep the start short.
import type { FastifyInstance } from 'fastify'
import type { RefusalLog } from '../../../gateway/http/refusal-log.ts'
import type { OtherGateway } from '../../../gateway/operations/clients.ts'
import { traceTime } from '../../../tc-core/telemetry/tracing.ts'
import { about, needs } from '../../http/route-options.ts'
import { Refused, useValidation } from '../../http/validation.ts'
import { XID_PARAM } from '../api/inputs.ts'
import { gatherFrom, type Source, spansRoute } from './gather.ts'
import { DASHBOARD, TRACE, TRACE_FILTER, type TraceFilter } from './views.ts'

const TRACES = '/api/v1/traces'
const OTLP = { type: 'object', description: 'An ExportTraceServiceRequest of OTLP' }

export interface TraceRoutesOptions {
  readonly own: Source
  /** The other gateways and the nodes. */
  readonly others: () => readonly OtherGateway[]
  readonly logRefusal: RefusalLog
}

type WithXid = { Params: { xid: string } }

export async function traceRoutes(
  scope: FastifyInstance,
  { own, others, logRefusal }: TraceRoutesOptions
): Promise<void> {
  useValidation(scope)
  scope.register(spansRoute, own)
  const gather = gatherFrom(own, others, logRefusal)
  const recording = own.buffer !== null

  const all = { ...about('Where the time of recent transactions went', DASHBOARD), querystring: TRACE_FILTER }
  scope.get<{ Querystring: TraceFilter }>(TRACES, { ...needs('viewer'), schema: all }, async ({ query }) => {
    const { dashboardOf } = await import('./dashboard.ts')
    return { recording, ...(await dashboardOf(gather, query, traceTime())) }
  })

  const find = async (xid: string) => {
    const { traces, unavailable } = await gather({ xid })
    if (traces.length > 1) throw new Refused(400, `several transactions have the number ${xid}: give the whole XID`)
    if (traces[0]) return { trace: traces[0], unavailable }
    const why = recording
      ? 'it was not sampled, or is no longer kept'
      : 'this gateway keeps none, see the option consoleTraces'
    const silent = unavailable.length > 0 ? `; no spans came from ${unavailable.join(', ')}` : ''
    throw new Refused(404, `there is no trace of ${xid}: ${why}${silent}`)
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
    return otlpOf((await find(params.xid)).trace.spans)
  })
}
