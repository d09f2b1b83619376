// GET /api/v1/stream: sends the overview, and optionally one transaction, as server-sent events whenever they change.

import type { FastifyInstance } from 'fastify'
import type { Operations } from '../../../gateway/operations/operations.ts'
import { text } from '../../../tc-core/base/json-schema.ts'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import { needs } from '../../http/route-options.ts'
import { Refused } from '../../http/validation.ts'
import type { Shutdown } from '../../system/shutdown.ts'
import { STREAM_QUERY } from './inputs.ts'
import { MAX_STREAMS, Streams } from './streams.ts'

export async function streamRoute(
  scope: FastifyInstance,
  { operations, shutdown }: { operations: Operations; shutdown: Shutdown }
): Promise<void> {
  const streams = new Streams(operations, systemRuntime)
  shutdown.add('withdraw', () => streams.close())
  const schema = {
    summary: `Server-sent events, for at most ${MAX_STREAMS} readers`,
    tags: ['operators'],
    querystring: STREAM_QUERY,
    produces: ['text/event-stream'],
    response: {
      200: text(
        'Events `overview` and `transaction` with the JSON of the routes of that name, and `trouble` with {"error":…}. A transaction that is not known is null'
      )
    }
  }
  // An answer to HEAD would never end its stream.
  const options = { ...needs('viewer'), schema, exposeHeadRoute: false }
  scope.get<{ Querystring: { xid?: string } }>('/api/v1/stream', options, async ({ query }, reply) => {
    const stream = streams.open(query.xid)
    if (!stream) throw new Refused(503, `${MAX_STREAMS} readers are connected, and that is the limit`)
    // Without this header, nginx would buffer the events.
    return reply.type('text/event-stream').header('x-accel-buffering', 'no').send(stream)
  })
}
