// GET /api/v1/rates and /api/v1/events: what this gateway remembers of the last hour, and what all gateways have noticed.

import type { FastifyInstance } from 'fastify'
import { list, object, text } from '../../../tc-core/base/json-schema.ts'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import type { Family } from '../../../tc-core/telemetry/metrics.ts'
import { EVENTS_PATH } from '../../backend/change.ts'
import { about, needs } from '../../http/route-options.ts'
import { useValidation } from '../../http/validation.ts'
import type { Shutdown } from '../../system/shutdown.ts'
import { CLIENT_QUERY } from '../api/inputs.ts'
import { EVENT, MAX_EVENTS } from './event-log.ts'
import type { Events } from './events.ts'
import { MAX_RATES, RATE, Rates } from './rates.ts'

const RATES = object(
  { items: list(RATE, 'The oldest first', { maxItems: MAX_RATES }) },
  'Rates and answer times of this gateway'
)

const ANSWER = object(
  {
    items: list(EVENT, 'The newest first', { maxItems: MAX_EVENTS }),
    unavailable: list(text('Name'), 'Gateways and nodes that did not answer: who acted there is missing')
  },
  'What has happened'
)

export interface RecentOptions {
  readonly events: Events
  readonly gateway: { readonly families: readonly Family[] }
  readonly shutdown: Shutdown
}

export async function recentRoutes(
  scope: FastifyInstance,
  { events, gateway, shutdown }: RecentOptions
): Promise<void> {
  const rates = new Rates(gateway.families, systemRuntime)
  shutdown.add('background', () => rates.close())
  useValidation(scope)
  const hour = about('Rates, failures and answer times of this gateway in the last hour', RATES)
  scope.get('/api/v1/rates', { ...needs('viewer'), schema: hour }, () => ({ items: rates.items }))

  const schema = { ...about('What happened in the cluster lately, and who acted', ANSWER), querystring: CLIENT_QUERY }
  scope.get<{ Querystring: { local: boolean } }>(EVENTS_PATH, { ...needs('viewer'), schema }, async ({ query }) =>
    query.local ? { items: events.own, unavailable: [] } : events.all()
  )
}
