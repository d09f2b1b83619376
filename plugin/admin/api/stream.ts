// GET /api/v1/stream: the overview whenever it changes, and one transaction.
import type { FastifyInstance } from 'fastify'
import { text } from '../../http/schema.ts'
import { Refused } from '../../http/validation.ts'
import { STREAM_QUERY } from './inputs.ts'
import { MAX_STREAMS, type Streams } from './streams.ts'

export function streamRoute(scope: FastifyInstance, streams: Streams): void {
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
  const options = { schema, exposeHeadRoute: false }
  scope.get<{ Querystring: { xid?: string } }>('/api/v1/stream', options, async ({ query }, reply) => {
    const stream = streams.open(query.xid)
    if (!stream) throw new Refused(503, `${MAX_STREAMS} readers are connected, and that is the limit`)
    // nginx would collect the events otherwise.
    return reply.type('text/event-stream').header('x-accel-buffering', 'no').send(stream)
  })
}
