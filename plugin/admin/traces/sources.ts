// The sources of the page Traces: the counts, live transactions and the history, and the spans that are still buffered.
import type { FastifyInstance } from 'fastify'
import type { RefusalLog } from '../../../gateway/http/refusal-log.ts'
import type { AdminQueries } from '../../../gateway/operations/admin-queries.ts'
import { askGateways, type OtherGateway } from '../../../gateway/operations/clients.ts'
import { NotAnswered } from '../../../gateway/operations/not-answered.ts'
import type { Incomplete, Operations } from '../../../gateway/operations/operations.ts'
import type { ServerCounts, ServerReport } from '../../../gateway/tracing/server-counts.ts'
import { object, whole } from '../../../tc-core/base/json-schema.ts'
import type { CountQuery } from '../../../tc-core/counts/report.ts'
import { MINUTE_MS } from '../../../tc-core/counts/tally.ts'
import { needs } from '../../http/route-options.ts'
import type { Gather } from './gather.ts'
import { TRACE_FILTER, type TraceFilter } from './views.ts'

const COUNTS_PATH = '/api/v1/counts'
const { from, to, ...optional } = TRACE_FILTER.properties
const QUERY = object({ from, to, step: whole('Of the curves (ms)', { minimum: MINUTE_MS }) }, 'Which counts', optional)

export type PeriodFilter = TraceFilter & Pick<CountQuery, 'from' | 'to' | 'step'>
export type GatewayReport = ServerReport & { readonly gateway: string }

export interface Sources {
  readonly gather: Gather
  readonly operations: Pick<Operations, 'overview' | 'transactions' | 'transaction'>
  readonly leaders: Pick<AdminQueries, 'askAll'>
  /** What gateways have counted for Java servers. */
  gateways(filter: PeriodFilter): Promise<{ reports: readonly GatewayReport[]; unavailable: readonly string[] }>
}

export function countQueryOf({
  outcome,
  application,
  name,
  exact,
  minMs,
  maxMs,
  from,
  to,
  step
}: PeriodFilter): CountQuery {
  const outcomes = outcome && [outcome === 'failed' ? 'rolled-back' : outcome]
  return { outcomes, application, name, exact, minMs, maxMs, from, to, step }
}

/**
 * Registers the route that offers this gateway's counts, and returns a function that collects the counts of all
 * gateways.
 */
export function shareServerCounts(
  scope: FastifyInstance,
  own: { readonly name: string; readonly counts: ServerCounts | null },
  others: () => readonly OtherGateway[],
  logRefusal: RefusalLog
): Sources['gateways'] {
  const here = async (filter: PeriodFilter) =>
    own.counts ? [{ ...(await own.counts.report(countQueryOf(filter))), gateway: own.name }] : []
  const options = { ...needs('viewer'), schema: { querystring: QUERY } }
  scope.get<{ Querystring: PeriodFilter }>(COUNTS_PATH, options, async ({ query }) => ({ items: await here(query) }))
  // `cause` is left out, because the counts have no causes.
  return async ({ cause, ...filter }) => {
    const query = new URLSearchParams(
      Object.entries(filter).map(([key, value]): [string, string] => [key, String(value)])
    )
    const asked = own.counts ? others() : []
    const { lists, unavailable } = await askGateways<GatewayReport>(asked, COUNTS_PATH, logRefusal, String(query))
    return { reports: [...(await here(filter)), ...lists.flat()], unavailable }
  }
}

/**
 * Collects why answers are missing or incomplete, so that during an outage the page can show the rest, and say what it
 * lacks.
 */
export class Shortfalls {
  readonly reasons = new Set<string>()

  /** Awaits an answer, and notes its gaps. Returns null if the request was not answered. */
  async of<T extends object | null>(asked: Promise<T>): Promise<T | null> {
    try {
      const answer = await asked
      for (const reason of (answer as Partial<Incomplete> | null)?.reasons ?? []) this.reasons.add(reason)
      return answer
    } catch (error) {
      if (!(error instanceof NotAnswered)) throw error
      this.reasons.add(error.message)
      return null
    }
  }
}
