// GET /api/v1/events of a node: who has changed the cluster with its help. Gateways add this to what they have noticed.
import type { FastifyInstance } from 'fastify'
import type { Clock } from '../../../tc-core/base/runtime.ts'
import type { NoteChange } from '../../backend/change.ts'
import { EVENTS_PATH, EventLog } from './event-log.ts'

/** Adds the route, and returns the function that fills it. */
export function nodeEvents(scope: FastifyInstance, node: string, clock: Pick<Clock, 'now'>): NoteChange {
  const log = new EventLog(node, clock)
  scope.get(EVENTS_PATH, async (_request, reply) => {
    reply.header('cache-control', 'no-store')
    return { items: log.items, unavailable: [] }
  })
  return (change, by) => log.add(change, by)
}
