// GET /api/v1/openapi.json: describes the HTTP routes of this process, from their schemas.
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import type { FastifyInstance, FastifySchema } from 'fastify'
import { belowPrefix } from '../../http/route-name.ts'

export interface Route {
  readonly method: string
  /** Without the prefix of the routes. */
  readonly path: string
  readonly url: string
  readonly schema: FastifySchema | undefined
}

/** Call this before the routes are added. */
export function openapiRoute(scope: FastifyInstance): void {
  const routes: Route[] = []
  scope.addHook('onRoute', ({ method, url, schema }) => {
    const path = belowPrefix(url, scope.prefix)
    for (const one of [method].flat()) if (one !== 'HEAD') routes.push({ method: one, path, url, schema })
  })
  let document: Promise<string> | undefined
  scope.get('/api/v1/openapi.json', async (_request, reply) => {
    document ??= describe(routes).catch((error: unknown) => {
      // The system may have refused the thread. The next request tries again.
      document = undefined
      throw error
    })
    return reply.type('application/json; charset=utf-8').send(await document)
  })
}

async function describe(routes: readonly Route[]): Promise<string> {
  const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
  // Node's options, such as --import, are meant for the program.
  const options = { workerData: routes, execArgv: [] }
  const worker = new Worker(new URL(`./openapi-thread.${extension}`, import.meta.url), options)
  const [document] = (await once(worker, 'message')) as [string]
  return document
}
