// Seata's discovery over HTTP, for clients with `registry.type: raft`.

import type { FastifyInstance, FastifyReply, FastifyRequest, FastifySchema } from 'fastify'
import { DEFAULT_GROUP, type DiscoveryGroups } from '../../gateway/discovery/groups.ts'
import type { Metadata } from '../../gateway/discovery/metadata.ts'
import { list, object, oneOf, text, whole } from '../../tc-core/base/json-schema.ts'
import { FORM_TYPE, JSON_TYPE, withBody } from '../http/body.ts'
import { ERROR, needs, neverCache } from '../http/route-options.ts'
import type { Shutdown } from '../system/shutdown.ts'

/** The duration of a watch, as in Java (ms). Java's clients give up after 30 s. */
const WATCH_MS = 28_000

/** Tells a timeout from a term: every real timeout is below this number, and every term is above it. */
const LONGEST_TIMEOUT_MS = 1e9

/** An IPv4 client has the same address at every gateway, whether the gateway listens on IPv6 or not. */
function clientOf(ip: string): string {
  return ip.replace(/^::ffff:/, '')
}

type Terms = Readonly<Record<string, string | undefined>>
type WatchRequest = FastifyRequest<{ Querystring: Terms; Body: Terms }>

const WATCH_QUERY = { type: 'object', properties: {}, maxProperties: 1_000 } as const
const TERMS = { ...WATCH_QUERY, description: 'GROUP=TERM', additionalProperties: text('Last known term') } as const
/** Java's client sends about 30 bytes for each group. */
const WATCH_BODY = withBody({ schema: TERMS, bytes: 16 * 1024, types: [FORM_TYPE, JSON_TYPE], isOptional: true })
/** A watch keeps its URL and headers in memory while it waits. Each name and value counts with its overhead. */
const MAX_WATCH_HEAD_BYTES = 8 * 1024
const STRING_OVERHEAD_BYTES = 32

const ENDPOINT = object({ host: text('Host name or IP address'), port: whole('Port') }, 'An address')
const EXTERNAL = object(
  {
    host: text('Host name or IP address'),
    controlPort: whole('Port for HTTP'),
    transactionPort: whole('Port for clients')
  },
  'An address'
)
const DISCOVERY = object(
  {
    nodes: list(
      object(
        {
          control: ENDPOINT,
          transaction: ENDPOINT,
          group: text('The group of the request'),
          role: oneOf(['LEADER', 'FOLLOWER', 'LEARNER'], 'Clients connect to the LEADER'),
          metadata: object(
            { external: list(EXTERNAL, 'For clients with registry.preferredNetworks') },
            'Further addresses'
          )
        },
        'A gateway'
      ),
      'The gateways'
    ),
    storeMode: text('raft'),
    term: whole('Grows with every change')
  },
  'Where clients connect'
)

const CLUSTER_SCHEMA = {
  summary: 'Where Seata clients with discovery find the coordinator',
  tags: ['clients'],
  querystring: { type: 'object', properties: { group: text('Transaction group') } },
  response: { 200: DISCOVERY, 503: ERROR }
}
const WATCH_SCHEMA: FastifySchema = {
  summary: 'Waits until that changes. The body is a form with the group and the last known term',
  tags: ['clients'],
  consumes: [FORM_TYPE],
  body: TERMS,
  querystring: WATCH_QUERY,
  response: { 200: text('It has changed'), 304: text('Nothing has changed') }
}

export interface DiscoveryOptions {
  readonly metadata: Metadata
  readonly groups: DiscoveryGroups
  readonly shutdown: Shutdown
  /** The Seata port may serve these routes too. */
  readonly seataPort?: number
}

/** Registers Seata's routes `cluster` and `watch`, and our own addition `GET /metadata/v1/groups`. */
export async function discoveryRoutes(scope: FastifyInstance, options: DiscoveryOptions): Promise<void> {
  const { metadata, groups, seataPort } = options
  options.shutdown.add('withdraw', () => metadata.close())
  neverCache(scope)
  const cluster = { ...needs('discovery'), schema: CLUSTER_SCHEMA }
  scope.get<{ Querystring: { group?: string } }>('/metadata/v1/cluster', cluster, (request, reply) => {
    // Java clients up to 2.4 fail on an empty list.
    if (!metadata.open) return reply.code(503).send({ error: 'this gateway is not ready yet' })
    const { group = '' } = request.query
    const refused = groups.ask(group || DEFAULT_GROUP, request.ip)
    if (refused !== null) return reply.code(404).send({ error: refused })
    const overSeataPort = seataPort !== undefined && request.socket.localPort === seataPort
    return reply.send(metadata.cluster(group, clientOf(request.ip), overSeataPort))
  })
  scope.get('/metadata/v1/groups', needs('viewer'), () => {
    const { names, areListed, transactionGroups } = groups
    return { groups: names, others: areListed ? 'refused' : 'served', transactionGroups }
  })
  const watch = { ...needs('discovery'), ...WATCH_BODY, schema: WATCH_SCHEMA }
  scope.post('/metadata/v1/watch', watch, (request: WatchRequest, reply) => {
    if (headBytesOf(request) > MAX_WATCH_HEAD_BYTES)
      return reply.code(431).send({ error: `the URL and the headers may have ${MAX_WATCH_HEAD_BYTES} bytes` })
    const { known, ms } = readWatch(request, groups)
    // Thousands of watches may wait at a time, so free the parsed body and query.
    request.body = request.query = {}
    return new Promise<FastifyReply>((resolve) => {
      const cancel = metadata.watch(known, ms, (changed) => resolve(reply.code(changed ? 200 : 304).send()))
      // Listen on the response, because the request closes as soon as its body is read.
      reply.raw.once('close', cancel)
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
  // Refused groups do not count: news about one would only make its clients ask again, without a pause.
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
