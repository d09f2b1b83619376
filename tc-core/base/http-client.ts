// Sends an HTTP request and reads its answer, within a time limit and a size limit. Requests to our own processes use
// gateway/http/peer-fetch.ts.
import http, { type Agent, type IncomingMessage } from 'node:http'
import https from 'node:https'
import { proxyFor, throughProxy } from './proxy.ts'
import { untraced } from './untraced.ts'

/** Far above the largest real answers, which are lists of transactions, and below the maximum length of a string. */
const MAX_ANSWER_BYTES = 256 * 1024 * 1024
/**
 * A connection to a proxy that stays silent is closed after this time (ms). The signal of a request does not reach it.
 */
const TUNNEL_MS = 30_000
/** An unused connection is closed after this time (ms), which is before common servers do so. */
const IDLE_MS = 1_000

export interface HttpRequest {
  /** Default: GET. */
  readonly method?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string | undefined
  /** A body that is sent as JSON, with its content type. */
  readonly json?: unknown
  /** The time limit up to the last byte of the answer. */
  readonly timeoutMs: number
  readonly maxBytes?: number
  /** A body that is too long, breaks off or never ends is no failure: the answer has the part that was read. */
  readonly allowPartial?: boolean
  readonly signal?: AbortSignal | undefined
}

export interface HttpAnswer {
  readonly url: string
  readonly status: number
  /** The status is 2xx. */
  readonly ok: boolean
  readonly headers: { get(name: string): string | null }
  readonly text: string
}

/**
 * Resolves when the headers of the answer have arrived. The signal also ends the reading of the body. `fetch` is such a
 * function.
 */
export type Transport = (
  url: string,
  init: { method: string; headers: Record<string, string>; body: string | null; signal: AbortSignal }
) => Promise<Pick<HttpAnswer, 'status' | 'headers'> & { body: AsyncIterable<Uint8Array> | null }>

/**
 * Resolves with the answer, whatever its status is. Rejects with a readable reason, which contains no login, and with a
 * `code` such as ECONNREFUSED.
 * @param transport by default the one for services outside the cluster
 */
export async function httpRequest(
  url: string,
  request: HttpRequest,
  transport: Transport = outside
): Promise<HttpAnswer> {
  const { method = 'GET', json, timeoutMs, maxBytes = MAX_ANSWER_BYTES } = request
  const timeout = AbortSignal.timeout(timeoutMs)
  try {
    const init = {
      method,
      headers: { ...(json !== undefined && { 'content-type': 'application/json' }), ...request.headers },
      body: json === undefined ? (request.body ?? null) : JSON.stringify(json),
      signal: request.signal ? AbortSignal.any([request.signal, timeout]) : timeout
    }
    const { status, headers, body } = await untraced(() => transport(url, init))
    const chunks: Uint8Array[] = []
    let size = 0
    try {
      for await (const chunk of body ?? []) {
        chunks.push(chunk)
        size += chunk.length
        if (size > maxBytes) throw new Error('the answer is too long')
      }
    } catch (error) {
      if (!request.allowPartial) throw error
    }
    const text = new TextDecoder().decode(Buffer.concat(chunks, Math.min(size, maxBytes)))
    return { url, status, ok: status >= 200 && status < 300, headers, text }
  } catch (error) {
    const { code, cause } = error as NodeJS.ErrnoException
    const reason = timeout.aborted ? `no answer within ${timeoutMs} ms` : reasonOf(error)
    // Without a cause, because logs would show it, and it may contain a login.
    throw Object.assign(new Error(reason), { code: (cause as NodeJS.ErrnoException | undefined)?.code ?? code })
  }
}

/** The JSON object in the text of an answer; an empty one if the text is anything else. */
export function fieldsOf<Fields = Record<string, unknown>>(text: string): Partial<Fields> {
  try {
    return Object(JSON.parse(text))
  } catch {
    return {}
  }
}

/**
 * Why a request has failed. The message of `fetch` only says that it did, and the refusal of a proxy is even the cause
 * of a cause. A host with several addresses gives only a code.
 */
export function reasonOf(error: unknown): string {
  const { message, code, cause } = error as NodeJS.ErrnoException
  const reason = (cause instanceof Error && reasonOf(cause)) || message || code || 'the connection failed'
  // Some versions of Node.js quote the URL of the proxy with its login.
  return reason.replace(/\/\/\S*@/, '//')
}

const moduleOf = (url: string) => (/^https:/i.test(url) ? https : http)

/** Each request has its own connection, because one that is kept between rare requests is mostly found closed. */
const outside: Transport = (url, init) =>
  send(url, init, new (moduleOf(url).Agent)({ ...throughProxy(proxyFor(new URL(url))), timeout: TUNNEL_MS }))

/** For frequent requests to a few services outside the cluster. `close` also ends the requests that are under way. */
export function keptConnections(): { readonly transport: Transport; close(): void } {
  const agents = new Map<string, Agent>()
  const transport: Transport = (url, init) => {
    const parsed = new URL(url)
    const proxy = proxyFor(parsed)
    const key = parsed.protocol + proxy
    if (!agents.has(key)) {
      const options = { ...throughProxy(proxy), keepAlive: true, timeout: proxy === '' ? IDLE_MS : TUNNEL_MS }
      agents.set(key, new (moduleOf(url).Agent)(options))
    }
    return send(url, init, agents.get(key)!)
  }
  const close = () => {
    for (const agent of agents.values()) agent.destroy()
  }
  return { transport, close }
}

/**
 * Goes through the proxy that Node.js was told to use. Unlike `fetch`, it accepts every port and a login in the URL,
 * and follows no redirects.
 */
async function send(url: string, { body, ...options }: Parameters<Transport>[1], agent: Agent): ReturnType<Transport> {
  const { signal } = options
  const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>()
  const sent = moduleOf(url).request(url, { ...options, agent }, resolve)
  // The process may end before a slow service answers.
  sent.on('socket', (socket) => socket.unref())
  sent.on('error', reject)
  // This also covers a reply that is not a response, such as 101. If there was a real response, it changes nothing.
  sent.on('close', () => reject(new Error('it closed the connection')))
  // Node.js does not abort a request that still waits for the proxy's tunnel.
  const abort = () => reject(signal.reason)
  signal.addEventListener('abort', abort)
  sent.end(body ?? undefined)
  const response = await promise.finally(() => signal.removeEventListener('abort', abort))
  const get = (name: string) => response.headers[name]?.toString() ?? null
  return { status: response.statusCode ?? 0, headers: { get }, body: response }
}
