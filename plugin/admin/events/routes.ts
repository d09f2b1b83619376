// GET /api/v1/rates and /api/v1/events: what this gateway remembers of the last hour, and what all gateways have noticed.
import type { FastifyInstance } from 'fastify'
import { EVENTS, type EventKind } from '../../backend/change.ts'
import { about, list, object, oneOf, orNull, type Schema, text, time, whole } from '../../http/schema.ts'
import { useValidation } from '../../http/validation.ts'
import { CLIENT_QUERY } from '../api/inputs.ts'
import { EVENTS_PATH, MAX_EVENTS } from './event-log.ts'
import { MAX_RATES } from './rates.ts'
import type { Recent } from './recent.ts'

const number = (description: string): Schema => ({ type: 'number', minimum: 0, description })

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

export function recentRoutes(app: FastifyInstance, { rates, events }: Recent): void {
  app.register(async (scope) => {
    useValidation(scope)
    scope.addHook('onRequest', async (_request, reply) => void reply.header('cache-control', 'no-store'))
    const hour = about('Rates, failures and answer times of this gateway in the last hour', RATES)
    scope.get('/api/v1/rates', { schema: hour }, () => ({ items: rates.items }))

    const log = { ...about('What happened in the cluster lately, and who acted', ANSWER), querystring: CLIENT_QUERY }
    scope.get<{ Querystring: { local: boolean } }>(EVENTS_PATH, { schema: log }, async ({ query: { local } }) =>
      local ? { items: events.own, unavailable: [] } : events.all()
    )
  })
}
