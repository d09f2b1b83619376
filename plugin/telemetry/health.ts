// Health checks over HTTP, for load balancers and people.

import type { FastifyInstance } from 'fastify'
import { text } from '../../tc-core/base/json-schema.ts'
import { needs, neverCache } from '../http/route-options.ts'
import { DETAIL, REASONS } from './health-view.ts'

export interface HealthSource {
  /** What is wrong, in words; empty if all is well. */
  troubles(): string[]
  /**
   * Whether the process serves clients in spite of its troubles. A gateway of a cluster still serves the fragments that
   * have a leader.
   */
  servesAnyway?(): boolean
  /** Returns why the process takes no clients; null while it does. */
  readonly whyNoClients?: (() => string | null) | undefined
  /** Whether the process is about to stop, and only serves until its clients have found other servers. */
  isLeaving?(): boolean
  /** The state of the process, for people and tools. */
  detail(): object
}

export const HEALTH_ROUTE = {
  url: '/health',
  ...needs('health'),
  schema: {
    summary: 'Whether the process works, for probes',
    tags: ['health'],
    querystring: {
      type: 'object',
      properties: { probe: text('live: 200 while it answers; ready: while it takes clients') }
    },
    response: { 200: text('ok'), 503: REASONS }
  }
}
export const HEALTH_DETAIL_ROUTE = {
  url: '/health/detail',
  ...needs('viewer'),
  schema: {
    summary: 'The state of the process; the status is that of /health',
    tags: ['health'],
    response: { 200: DETAIL, 503: DETAIL }
  }
}

/** `GET /health` answers 200 and `"ok"`, like Seata's server, or 503 and the reasons. */
export async function healthRoutes(scope: FastifyInstance, { health }: { health: HealthSource }): Promise<void> {
  neverCache(scope)
  // Turn off request logging at the level `info`: an app logs each request, and every client with
  // examples/load-balancer asks five times a second.
  const route = { ...HEALTH_ROUTE, ...(scope.log.level === 'info' && { logLevel: 'warn' as const }) }
  scope.get<{ Querystring: { probe?: string } }>(route.url, route, ({ query: { probe } }, reply) => {
    // With this header, examples/load-balancer tells us from Seata's server, whose answer is the same.
    reply.header('x-coordinator', 'fastify-seata')
    // Use a header instead of a 503, at which a load balancer would cut the connections that are still being served.
    if (health.isLeaving?.()) reply.header('x-leaving', 'true')
    const refusal = probe === 'ready' ? health.whyNoClients?.() : null
    const isEnough = probe === 'live' || (probe === 'ready' && !refusal && health.servesAnyway?.())
    const reasons = isEnough ? [] : [...new Set([health.troubles(), refusal ?? []].flat())]
    if (reasons.length === 0) return reply.type('application/json').send('"ok"')
    return reply.code(503).send({ status: 'not_ok', reasons })
  })
  scope.get(HEALTH_DETAIL_ROUTE.url, HEALTH_DETAIL_ROUTE, (_request, reply) =>
    reply.code(health.troubles().length === 0 ? 200 : 503).send(health.detail())
  )
}
