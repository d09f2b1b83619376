// GET /api/v1/rates and /api/v1/events: what the gateways remember of the last day, and what they have noticed.

import type { FastifyInstance } from 'fastify'
import type { RefusalLog } from '../../../gateway/http/refusal-log.ts'
import { askGateways, type OtherGateway } from '../../../gateway/operations/clients.ts'
import { list, object, text } from '../../../tc-core/base/json-schema.ts'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import type { Family } from '../../../tc-core/telemetry/metrics.ts'
import { EVENTS_PATH } from '../../backend/change.ts'
import { about, needs } from '../../http/route-options.ts'
import { useValidation } from '../../http/validation.ts'
import type { Shutdown } from '../../system/shutdown.ts'
import { CLIENT_QUERY, RATE_QUERY } from '../api/inputs.ts'
import { EVENT, MAX_EVENTS } from './event-log.ts'
import type { Events } from './events.ts'
import { combined, MAX_RATES, RATE, type Rate, Rates } from './rates.ts'

const RATES_PATH = '/api/v1/rates'
export const RATES_ROUTE = { url: RATES_PATH, ...needs('viewer') }

const RATES = object({ items: list(RATE, 'The oldest first', { maxItems: MAX_RATES }) }, 'Rates and answer times', {
  unavailable: list(text('Name'), 'With `all`: gateways that did not answer')
})

const ANSWER = object(
  {
    items: list(EVENT, 'The newest first', { maxItems: MAX_EVENTS }),
    unavailable: list(text('Name'), 'Gateways and nodes that did not answer: who acted there is missing')
  },
  'What has happened'
)

export interface RatesOptions {
  readonly families: readonly Family[]
  readonly others?: () => readonly OtherGateway[]
  /** The nodes, which count the calls to RMs that have reached no gateway. */
  readonly nodes?: () => readonly OtherGateway[]
  readonly logRefusal?: RefusalLog
  readonly shutdown: Shutdown
}

export async function ratesRoute(
  scope: FastifyInstance,
  { families, others, nodes, logRefusal, shutdown }: RatesOptions
): Promise<void> {
  const rates = new Rates(families, systemRuntime)
  shutdown.add('background', () => rates.close())
  useValidation(scope)
  const recent = {
    ...about('Rates, failures and answer times of this gateway, or of all', RATES),
    querystring: RATE_QUERY
  }
  scope.get<{ Querystring: { range: number; all: boolean } }>(
    RATES_PATH,
    { ...RATES_ROUTE, schema: recent },
    async ({ query: { range, all } }) => {
      if (!all) return { items: combined([rates.items], range) }
      const ask = (asked: readonly OtherGateway[] = []) =>
        askGateways<Rate>(asked, RATES_PATH, logRefusal, `range=${range}`)
      const [{ lists, unavailable }, ofNodes] = await Promise.all([ask(others?.()), ask(nodes?.())])
      // Drop the nodes' samples from before the first gateway started. The rates of that time are unknown, not zero.
      const known = Math.max(0, ...[rates.items, ...lists].map(([oldest]) => (oldest ? oldest.age + 1 : 0)))
      const calls = ofNodes.lists.map((items) => items.filter(({ age }) => age < known))
      return { items: combined([rates.items, ...lists, ...calls], range), unavailable }
    }
  )
}

export async function eventsRoute(scope: FastifyInstance, { events }: { events: Events }): Promise<void> {
  useValidation(scope)
  const schema = { ...about('What happened in the cluster lately, and who acted', ANSWER), querystring: CLIENT_QUERY }
  scope.get<{ Querystring: { local: boolean } }>(EVENTS_PATH, { ...needs('viewer'), schema }, async ({ query }) =>
    query.local ? { items: events.own, unavailable: [] } : events.all()
  )
}
