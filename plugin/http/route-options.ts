// Helpers for a route's options: the role that the route needs, and its description for OpenAPI.
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { object, type Schema, text } from '../../tc-core/base/json-schema.ts'
import type { Caller } from './caller.ts'

/** Kinds of routes that the access file can open to everybody. Otherwise they need a viewer. */
export const OPENABLE = ['health', 'metrics', 'discovery'] as const
export type Openable = (typeof OPENABLE)[number]

export type Need = 'nobody' | Openable | Caller['role']

// The names begin with "seata", because the routes of an app share this type, and its hooks see our routes.
declare module 'fastify' {
  interface FastifyContextConfig {
    seataRole?: Need | ((request: FastifyRequest) => Need)
  }
}

/** The options of a route that needs this role if there are logins. */
export function needs(seataRole: Need) {
  return { config: { seataRole } }
}

/**
 * The role that a request needs. A route that declares none needs an admin, so a forgotten declaration opens nothing.
 */
export function needOf(request: FastifyRequest): Need {
  const { seataRole = 'admin' } = request.routeOptions.config
  return typeof seataRole === 'function' ? seataRole(request) : seataRole
}

/** Describes a route for OpenAPI, which shows only the routes that have a tag. */
export function about(summary: string, answer: Schema, tag = 'operators') {
  return { summary, tags: [tag], response: { 200: answer } }
}

export const ERROR = object({ error: text('The reason') }, 'Not possible')

/** No answer of a route in this scope may be cached. */
export function neverCache(scope: FastifyInstance): void {
  scope.addHook('onRequest', async (_request, reply) => void reply.header('cache-control', 'no-store'))
}
