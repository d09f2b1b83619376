// Generates HTTP exchanges: how the gateway is set up, what the caller sends, what the service answers, and what fails.
import { random } from '../../../tc-core/core/random.ts'

/** So many consecutive seeds share their gateways, so that an exchange also meets what earlier ones have left. */
export const SEEDS_PER_SETUP = 10
export const WRITES = ['POST', 'PUT', 'PATCH', 'DELETE']
export const BUFFER_LIMIT = 1024 * 1024

/** The first two use @fastify/http-proxy. The others call `reply.from` in a route, with a path or with a whole URL. */
const WAYS = ['proxied', 'proxied', 'handler', 'from', 'fromUrl'] as const
/** `composed` has the client's interceptor, beneath one that retries. */
const TRANSPORTS = ['undici', 'http', 'http2', 'http2', 'retryAgent', 'retryInterceptor', 'composed'] as const
/** `h2c` only offers an upgrade, as Java's HTTP client does by default. */
const KINDS = ['preflight', 'websocket', 'h2c', 'expect', 'foreignXid'] as const
const STATUSES = [200, 200, 200, 200, 200, 201, 202, 204, 207, 302, 304, 400, 404, 409, 429, 500, 502, 503]
/** In their order. The service books its work between `beforeWork` and `beforeHead`. */
const POINTS = ['inUpload', 'beforeWork', 'beforeHead', 'afterHead', 'inBody', 'afterBody'] as const
export type Point = (typeof POINTS)[number]
/** With HTTP/2, `close` and `reset` end the connection, and `cancel` only the stream. */
const BREAKS = ['close', 'reset', 'cancel'] as const
export type Break = (typeof BREAKS)[number]

export interface Setup {
  readonly way: (typeof WAYS)[number]
  readonly transport: (typeof TRANSPORTS)[number]
  readonly servesHttp2: boolean
  readonly servesWebSockets: boolean
  readonly hasMethods: boolean
  readonly hasCommitIf: boolean
  /** The service is in `propagateTo`. */
  readonly isListed: boolean
  readonly hasCoordinator: boolean
}

export interface Body {
  readonly size: number
  /** Only `length` announces the size. Otherwise an answer's second half waits until the caller has the first. */
  readonly framing: 'length' | 'chunks' | 'events'
}

export interface Exchange {
  readonly seed: number
  readonly setup: Setup
  readonly kind: (typeof KINDS)[number] | 'ordinary'
  readonly method: string
  readonly upload: Body
  readonly answer: Body & { readonly status: number; readonly code: 0 | 1 }
  /** What the service answers to the first attempt instead. */
  readonly firstStatus: number | undefined
  /** The service does its work even before a 429 or 5xx, and does not say so. */
  readonly worksBeforeRefusal: boolean
  /** The service books nothing. Otherwise it does that even for a GET. */
  readonly onlyReads: boolean
  /** Of how many branches its work consists. */
  readonly branches: number
  /** The service answers while the caller still holds back half of the upload. */
  readonly answersEarly: boolean
  /** It hits only the first attempt. */
  readonly mishap:
    | { readonly of: 'caller' | 'service' | 'timeout'; readonly at: Point; readonly how: Break }
    | undefined
}

export const usesHttpProxy = ({ way }: Pick<Setup, 'way'>): boolean => way === 'proxied' || way === 'handler'
export const isOwnRead = ({ setup, method }: Exchange): boolean => !usesHttpProxy(setup) && !WRITES.includes(method)

function generateSetup(seed: number): Setup {
  const { pick, below } = random(~Math.floor(seed / SEEDS_PER_SETUP))
  const way = pick(WAYS)
  const servesHttp2 = below(3) === 0
  return {
    way,
    transport: pick(TRANSPORTS),
    servesHttp2,
    servesWebSockets: usesHttpProxy({ way }) && !servesHttp2 && below(2) === 0,
    hasMethods: below(2) === 0,
    hasCommitIf: below(3) === 0,
    isListed: below(usesHttpProxy({ way }) ? 2 : 6) > 0,
    hasCoordinator: below(15) > 0
  }
}

export function generate(seed: number): Exchange {
  const setup = generateSetup(seed)
  const { pick, below } = random(seed)
  const kinds = setup.servesHttp2 ? (['preflight', 'foreignXid'] as const) : KINDS
  const kind = below(4) === 0 ? pick(kinds) : 'ordinary'
  const anyMethod = pick([...WRITES, 'POST', 'DELETE', 'GET', 'GET', 'HEAD', 'OPTIONS'])
  const method = kind === 'preflight' ? 'OPTIONS' : kind === 'websocket' ? 'GET' : anyMethod
  const size = () => (below(10) === 0 ? BUFFER_LIMIT + pick([0, 1, 2_000_000]) : pick([0, 30, 30, 2_000, 100_000]))
  const isTaken = setup.servesWebSockets && (kind === 'websocket' || kind === 'h2c')
  const hasUpload = WRITES.includes(method) && method !== 'DELETE' && !isTaken && below(4) > 0
  const upload = { size: hasUpload ? size() : 0, framing: pick(['length', 'chunks'] as const) }
  // Newer versions of reply-from crash on Expect with a chunked body, also in a plain proxy.
  if (kind === 'expect') upload.framing = 'length'
  const status = pick(STATUSES)
  const answer = {
    status,
    size: method === 'HEAD' || status === 204 || status === 304 ? 0 : size(),
    framing: pick(['length', 'length', 'chunks', 'chunks', 'events'] as const),
    code: pick([0, 0, 0, 1] as const)
  }
  const of = pick(['caller', 'caller', 'service', 'service', 'timeout'] as const)
  const points = POINTS.filter((point) => {
    if (point === 'inUpload') return upload.size > 0
    if (point === 'afterBody') return of !== 'service'
    return answer.size > 0 || point.startsWith('before')
  })
  const mishap = !isTaken && below(3) === 0 ? { of, at: pick(points), how: pick(BREAKS) } : undefined
  const firstStatus = !mishap && below(6) === 0 ? pick([429, 500, 503]) : undefined
  const answersEarly = !mishap && !firstStatus && upload.size > 0 && setup.hasCoordinator && below(6) === 0
  // Even a plain proxy ends an abandoned HTTP/2 upload short of its length, and then reuses the socket of node:http.
  if (answersEarly && setup.servesHttp2 && setup.transport === 'http') upload.framing = 'chunks'
  // Node.js can loop forever if even a plain proxy cancels an HTTP/2 upload that flow control holds back.
  if (answersEarly && setup.transport === 'http2') upload.size = 30
  return {
    seed,
    setup,
    kind,
    method,
    upload,
    answer,
    firstStatus,
    answersEarly,
    mishap,
    worksBeforeRefusal: below(2) === 0,
    onlyReads: !WRITES.includes(method) && below(2) === 0,
    branches: 1 + below(3)
  }
}

/** JSON of exactly this size, in two halves. */
export function halvesOf(size: number, code = 0): [Buffer, Buffer] {
  const bytes = Buffer.from(size === 0 ? '' : `${`{"code":${code},"text":"`.padEnd(size - 2, 'abcdefg')}"}`)
  return [bytes.subarray(0, size >> 1), bytes.subarray(size >> 1)]
}
