// Seata's discovery over HTTP, for clients with `registry.type: raft`.
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { DEFAULT_GROUP, type DiscoveryGroups } from '../../gateway/discovery/groups.ts'
import type { Metadata } from '../../gateway/discovery/metadata.ts'
import { FORM_TYPE, JSON_TYPE, useBodyParsers, withBody } from '../http/body.ts'

/** The duration of a watch, as in Java (ms). Java's clients give up after 30 s. */
const WATCH_MS = 28_000

/** Above every real timeout, and below every term. */
const LONGEST_TIMEOUT_MS = 1e9

/** An IPv4 client has the same address at every gateway, whether the gateway listens on IPv6 or not. */
function clientOf(ip: string): string {
  return ip.replace(/^::ffff:/, '')
}

type Terms = Readonly<Record<string, string | undefined>>
type WatchRequest = FastifyRequest<{ Querystring: Terms; Body: Terms }>

const WATCH_QUERY = { type: 'object', maxProperties: 1_000 } as const
const TERMS = { ...WATCH_QUERY, additionalProperties: { type: 'string' } } as const
/** Java's client sends about 30 bytes for each group. */
const WATCH_BODY = withBody({ schema: TERMS, bytes: 16 * 1024, types: [FORM_TYPE, JSON_TYPE], isOptional: true })
/** A watch keeps its URL and headers in memory while it waits. Each name and value counts with its overhead. */
const MAX_WATCH_HEAD_BYTES = 8 * 1024
const STRING_OVERHEAD_BYTES = 32
const CLUSTER_QUERY = { type: 'object', properties: { group: { type: 'string' } } } as const

/**
 * `GET /metadata/v1/cluster?group=` and `POST /metadata/v1/watch` with `<group>=<term>` in a form. The Seata port may serve them too.
 * `GET /metadata/v1/groups` is not of Seata.
 */
export function metadataRoutes(
  app: FastifyInstance,
  metadata: Metadata,
  groups: DiscoveryGroups,
  seataPort?: number
): void {
  const cluster = { schema: { querystring: CLUSTER_QUERY } }
  app.get<{ Querystring: { group?: string } }>('/metadata/v1/cluster', cluster, (request, reply) => {
    reply.header('cache-control', 'no-store')
    // Java clients up to 2.4 fail on an empty list.
    if (!metadata.open) return reply.code(503).send({ error: 'this gateway is not ready yet' })
    const { group = '' } = request.query
    const refused = groups.ask(group || DEFAULT_GROUP, request.ip)
    if (refused !== null) return reply.code(404).send({ error: refused })
    const overSeataPort = seataPort !== undefined && request.socket.localPort === seataPort
    return reply.send(metadata.cluster(group, clientOf(request.ip), overSeataPort))
  })
  app.get('/metadata/v1/groups', (_request, reply) => {
    reply.header('cache-control', 'no-store')
    const { names, areListed, transactionGroups } = groups
    return reply.send({ groups: names, others: areListed ? 'refused' : 'served', transactionGroups })
  })
  app.register(async (scope) => {
    useBodyParsers(scope)
    const options = { ...WATCH_BODY, schema: { body: TERMS, querystring: WATCH_QUERY } }
    scope.post('/metadata/v1/watch', options, (request: WatchRequest, reply) => {
      if (headBytesOf(request) > MAX_WATCH_HEAD_BYTES)
        return reply.code(431).send({ error: `the URL and the headers may have ${MAX_WATCH_HEAD_BYTES} bytes` })
      const { known, ms } = readWatch(request, groups)
      // Thousands of requests wait at a time, so they do not keep what was parsed.
      request.body = request.query = {}
      return new Promise<FastifyReply>((resolve) => {
        const cancel = metadata.watch(known, ms, (changed) => resolve(reply.code(changed ? 200 : 304).send()))
        // Not of the request, which is closed as soon as its body is read.
        reply.raw.once('close', cancel)
      })
    })
  })
}

function headBytesOf({ url, raw }: FastifyRequest): number {
  return raw.rawHeaders.reduce((bytes, text) => bytes + text.length + STRING_OVERHEAD_BYTES, url.length)
}

/** The term that the client knows, and how long it wants to wait. */
function readWatch({ query, body }: WatchRequest, groups: DiscoveryGroups): { known: number; ms: number } {
  const fields = [...Object.entries(query), ...Object.entries(body)]
  // All groups have the same gateways, so the oldest term decides.
  const asked = fields.filter((field) => !isTimeout(field))
  const terms = asked.flatMap(([group, term]) => (groups.isServed(group) ? Number(term) || 0 : []))
  // News about a group that is refused would only make its clients ask again, without a pause.
  return { known: asked.length === 0 ? 0 : Math.min(...terms), ms: waitOf(fields.findLast(isTimeout)?.[1]) }
}

/** A group may be named `timeout` as well. Its value is a term, a Unix time, which is too large for a timeout. */
function isTimeout([name, value]: [string, string | undefined]): boolean {
  return name === 'timeout' && !(Number(value) > LONGEST_TIMEOUT_MS)
}

function waitOf(timeout: string | undefined): number {
  const ms = Number(timeout || WATCH_MS)
  return Number.isNaN(ms) ? WATCH_MS : Math.min(Math.max(ms, 0), WATCH_MS)
}
