// GET /api/v1/openapi.json: describes the HTTP routes of this process, from their schemas.

import { Worker } from 'node:worker_threads'
import type { FastifyInstance, FastifySchema, RouteOptions } from 'fastify'
import { onAnswer } from '../../../tc-core/base/thread-answer.ts'
import { type Need, needs } from '../../http/route-options.ts'

export interface Route {
  readonly method: string
  readonly url: string
  readonly schema: FastifySchema
}

export interface OpenapiOptions {
  /** All of our routes, as they were registered. */
  readonly routes: readonly RouteOptions[]
  /** If set, the document has only the routes with `tag`, is served at `url`, and requires the role `need`. */
  readonly part?: { readonly tag: string; readonly url: string; readonly need: Need }
}

export async function openapiRoute(scope: FastifyInstance, { routes, part }: OpenapiOptions): Promise<void> {
  let document: Promise<string> | undefined
  const isInPart = ({ schema }: RouteOptions) => !part || schema?.tags?.includes(part.tag)
  scope.get(part?.url ?? '/api/v1/openapi.json', needs(part?.need ?? 'viewer'), async (_request, reply) => {
    document ??= describe(routes.filter(isInPart).flatMap(described)).catch((error: unknown) => {
      // The system may have refused the thread. The next request tries again.
      document = undefined
      throw error
    })
    return reply.type('application/json; charset=utf-8').send(await document)
  })
}

/** Describes a route for the document. The proxy to the nodes has one route for all methods, which is listed as GET. */
function described({ method, url, schema, bodyLimit }: RouteOptions): Route[] {
  if (method === 'HEAD') return []
  const limit = schema?.body ? { 'x-max-body-bytes': bodyLimit } : {}
  return [{ method: Array.isArray(method) ? 'GET' : method, url, schema: { ...schema, ...limit, hide: false } }]
}

async function describe(routes: readonly Route[]): Promise<string> {
  const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
  // The thread must not inherit Node's options, such as --import, which are meant for the main program.
  const options = { workerData: routes, execArgv: [] }
  const worker = new Worker(new URL(`./openapi-thread.${extension}`, import.meta.url), options)
  return new Promise((resolve, reject) => onAnswer(worker.once('error', reject), resolve))
}
