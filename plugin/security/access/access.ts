// Who may use the HTTP routes of a process, as the process sees it.
import type { FastifyInstance, FastifyPluginAsync } from 'fastify'

export interface Access {
  /** Refuses requests to all routes of this scope that the caller may not use. Call this before the routes are added. */
  guard(scope: FastifyInstance): void
  /** The routes of the login, if there is one. */
  readonly routes?: FastifyPluginAsync
}
