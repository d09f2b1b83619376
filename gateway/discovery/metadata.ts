// Seata's discovery over HTTP, for clients with `registry.type: raft`: lists the gateways, and lets clients wait for changes.
// Every gateway serves every transaction, so the leader's role only spreads the clients: each client has a leader of its own, and all gateways name
// the same one for it.

import { createHash } from 'node:crypto'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { type Address, parseAddress } from '../../tc-core/base/address.ts'
import type { GatewayAddress } from '../../tc-core/link/contract.ts'
import { FORM_TYPE, JSON_TYPE, useBodyParsers, withBody } from '../http/body.ts'
import { DEFAULT_GROUP, type DiscoveryGroups } from './groups.ts'

/** The duration of a watch, as in Java (ms). Java's clients give up after 30 s. */
const WATCH_MS = 28_000
/**
 * Watches that may wait for their full time. As many again wait for a second, because Java's client repeats its request at once. More are not kept
 * waiting.
 */
const MAX_WATCHES = 10_000
const FULL_MS = 1_000
/** Above every real timeout, and below every term. */
const LONGEST_TIMEOUT_MS = 1e9

export class Metadata {
  #gateways: readonly GatewayAddress[] = []
  #learners = 0
  /** Increases with every change. Based on Unix time (ms), so that it also increases across gateways and restarts. */
  #term = 0
  readonly #watches = new Set<() => void>()
  readonly #maxWatches: number
  #closed = false

  constructor(maxWatches = MAX_WATCHES) {
    this.#maxWatches = maxWatches
  }

  /** Sets the gateways, in any order, and the number of learners. */
  set(gateways: readonly GatewayAddress[], learners = 0): void {
    this.#gateways = [...gateways].sort((a, b) => (a.name < b.name ? -1 : 1))
    this.#learners = learners
    this.#term = Math.max(this.#term + 1, Date.now())
    for (const answer of [...this.#watches]) answer()
  }

  get term(): number {
    return this.#term
  }

  /** How many clients wait. */
  get watches(): number {
    return this.#watches.size
  }

  /** Whether any gateway is known. */
  get open(): boolean {
    return this.#gateways.length > 0
  }

  /**
   * The answer has exactly the properties that every client version can read: Java rejects all of it if one is unknown. Learners accept no clients,
   * so each is listed with the addresses of the client's leader.
   * @param client the client's address
   * @param overSeataPort whether the client asked over a Seata port. It may reach no other, so it is told to ask there again
   */
  cluster(group: string, client: string, overSeataPort = false): object {
    const leader = leaderFor(client, this.#gateways)!
    const node = ({ transaction, control }: GatewayAddress, role: string) => ({
      control: endpoint(overSeataPort ? transaction : control),
      transaction: endpoint(transaction),
      group: group || DEFAULT_GROUP,
      role
    })
    const nodes = this.#gateways.map((gateway) => node(gateway, gateway === leader ? 'LEADER' : 'FOLLOWER'))
    const learners = Array.from({ length: this.#learners }, () => node(leader, 'LEARNER'))
    return { nodes: [...nodes, ...learners], storeMode: 'raft', term: this.#term }
  }

  /** Calls `answer` once: with true as soon as the term is above `known`, or with false after `ms`. Returns a function that cancels the watch. */
  watch(known: number, ms: number, answer: (changed: boolean) => void): () => void {
    if (this.#term > known || this.#closed) {
      answer(true)
      return () => {}
    }
    const { size } = this.#watches
    if (size >= 2 * this.#maxWatches) {
      answer(false)
      return () => {}
    }
    const cancel = () => {
      clearTimeout(timer)
      this.#watches.delete(changed)
    }
    const end = (outcome: boolean) => {
      cancel()
      answer(outcome)
    }
    const changed = () => end(true)
    const timer = setTimeout(() => end(false), size < this.#maxWatches ? ms : Math.min(ms, FULL_MS))
    this.#watches.add(changed)
    return cancel
  }

  /** Answers all waiting clients, so that they ask another gateway. */
  close(): void {
    this.#closed = true
    for (const answer of [...this.#watches]) answer()
  }
}

/** Rendezvous hashing: all gateways choose the same leader for a client, and when a gateway leaves, only its clients get another one. */
function leaderFor(client: string, gateways: readonly GatewayAddress[]): GatewayAddress | undefined {
  const score = ({ name }: GatewayAddress) => createHash('md5').update(`${client} ${name}`).digest('hex')
  const scored = gateways.map((gateway) => ({ gateway, score: score(gateway) }))
  return scored.sort((a, b) => (a.score < b.score ? 1 : -1))[0]?.gateway
}

function endpoint(address: string): Address {
  return parseAddress(address) ?? { host: address, port: 0 }
}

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
