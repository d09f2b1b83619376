// GET /api/v1/rates and /api/v1/events: what this gateway remembers of the last hour, and what all gateways have noticed.

import type { FastifyInstance } from 'fastify'
import { list, number, object, oneOf, orNull, text, time, whole } from '../../../tc-core/base/json-schema.ts'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import type { Family } from '../../../tc-core/telemetry/metrics.ts'
import { EVENTS, EVENTS_PATH, type EventKind } from '../../backend/change.ts'
import { about, needs } from '../../http/route-options.ts'
import { useValidation } from '../../http/validation.ts'
import type { Shutdown } from '../../system/shutdown.ts'
import { CLIENT_QUERY } from '../api/inputs.ts'
import { MAX_EVENTS } from './event-log.ts'
import type { Events } from './events.ts'
import { MAX_RATES, Rates } from './rates.ts'

const RATE = object(
  {
    age: whole('How long ago it was measured (ms)'),
    begun: number('Transactions begun per second'),
    committed: number('Commits per second'),
    rolledBack: number('Rollbacks per second'),
    failures: number('Requests per second that got an error'),
    noAnswer: number('Calls per second that no RM answered'),
    p50: orNull(number('Half of the requests were answered within this time (ms); null if there were none')),
    p99: orNull(number('99 % of the requests were answered within this time (ms)'))
  },
  'Ten seconds'
)
const RATES = object(
  { items: list(RATE, 'The oldest first', { maxItems: MAX_RATES }) },
  'Rates and answer times of this gateway'
)

const KINDS = Object.keys(EVENTS) as EventKind[]

const EVENT = object(
  {
    at: time('When it was noticed'),
    gateway: text('Name of the gateway that noticed it, or of the node that was asked for it'),
    kind: oneOf(KINDS, 'action: an operator acted on a transaction. trouble: of a node, mostly with its store'),
    event: text(`What happened. ${KINDS.map((kind) => `${kind}: ${EVENTS[kind].join(', ')}`).join('. ')}`),
    subject: text('What it is about: an XID, or the name of a node or group'),
    text: text(
      'The reason of an action, the fragments of a leader, the new place of a group, the trouble, the protocol'
    ),
    by: text('Who acted; empty if nobody did')
  },
  'Something that happened'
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
