// GET /api/v1/openapi.json: describes the HTTP routes of this process, from their schemas.

import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import type { FastifyInstance, FastifySchema, RouteOptions } from 'fastify'
import { needs } from '../../http/route-options.ts'

export interface Route {
  readonly method: string
  readonly url: string
  readonly schema: FastifySchema
}

/** @param routes all of ours, as they were added */
export async function openapiRoute(
  scope: FastifyInstance,
  { routes }: { routes: readonly RouteOptions[] }
): Promise<void> {
  let document: Promise<string> | undefined
  scope.get('/api/v1/openapi.json', needs('viewer'), async (_request, reply) => {
    document ??= describe(routes.flatMap(described)).catch((error: unknown) => {
      // The system may have refused the thread. The next request tries again.
      document = undefined
      throw error
    })
    return reply.type('application/json; charset=utf-8').send(await document)
  })
}

/** The proxy to the nodes has one route for all methods. */
function described({ method, url, schema }: RouteOptions): Route[] {
  if (method === 'HEAD') return []
  return [{ method: Array.isArray(method) ? 'GET' : method, url, schema: { ...schema, hide: false } }]
}

async function describe(routes: readonly Route[]): Promise<string> {
  const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
  // Node's options, such as --import, are meant for the program.
  const options = { workerData: routes, execArgv: [] }
  const worker = new Worker(new URL(`./openapi-thread.${extension}`, import.meta.url), options)
  const [document] = (await once(worker, 'message')) as [string]
  return document
}
