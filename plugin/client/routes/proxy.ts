// Transactional routes of @fastify/http-proxy: the upstream gets the XID, and its whole answer decides.
import { Readable } from 'node:stream'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { invalidOption, SeataError } from '../common/errors.ts'
import { traceHeadersForUndici, XID_SPELLINGS, xidHeaders } from '../outgoing/headers.ts'
import { type Exchange, isCallerGone } from './exchange.ts'
import { discard, type Head, headOf, restoreHead } from './response.ts'

type Headers = Record<string, string | string[] | undefined>

export interface UpstreamAnswer {
  readonly statusCode: number
  readonly headers: Headers
  readonly body: Buffer
}

export interface ProxyOptions {
  /** Asked for an answer with a status below 400. Unless it returns true, the transaction is rolled back. The caller gets the answer in both cases. */
  readonly commitIf?: ((answer: UpstreamAnswer, request: FastifyRequest) => boolean | Promise<boolean>) | undefined
  /** The longest body of a successful answer, in bytes. Default: 1 MiB. */
  readonly bufferLimit?: number | undefined
}

const DEFAULT_BUFFER_LIMIT = 1024 * 1024

// The parts of @fastify/reply-from that are used here. The client does not depend on that package.
interface UpstreamResponse {
  readonly statusCode: number
  readonly headers: Headers
  readonly stream: Readable
}
interface FromOptions {
  rewriteRequestHeaders?(request: FastifyRequest, headers: Headers): Headers
  onResponse?(request: FastifyRequest, reply: FastifyReply, response: UpstreamResponse): unknown
  onError?(reply: FastifyReply, failure: { error: Error }): void
  retryDelay?(): null
}
interface ProxyReply {
  from(source?: string, options?: FromOptions): unknown
}

export function checkProxyOptions({ commitIf, bufferLimit }: ProxyOptions): void {
  if (commitIf !== undefined && typeof commitIf !== 'function') throw invalidOption('commitIf', 'a function')
  if (bufferLimit !== undefined && !(Number.isSafeInteger(bufferLimit) && bufferLimit >= 0))
    throw invalidOption('bufferLimit', 'a number of bytes')
}

/** Changes `reply.from` for one request, so that it also works if the proxy has a `handler` of its own. */
export function forwardInTransaction(reply: FastifyReply, exchange: Exchange, options: ProxyOptions): void {
  const proxyReply = reply as unknown as ProxyReply
  const { from } = proxyReply
  proxyReply.from = (source, given = {}) => {
    exchange.transaction.assertOpen()
    const head = headOf(reply)
    const result = from.call(reply, source, {
      ...given,
      // A second attempt with the same XID would add the branches of both.
      retryDelay: () => null,
      rewriteRequestHeaders: (request, headers) =>
        withXid(given.rewriteRequestHeaders?.(request, headers) ?? headers, exchange.transaction.xid, options),
      onError(_reply, failure) {
        if (exchange.isAnswered) return
        exchange.fail(failure.error)
        if (given.onError) given.onError(reply, failure)
        else reply.send(failure.error)
      },
      onResponse: (_request, _reply, response) => relay(reply, exchange, response, head, { ...options, ...given })
    })
    exchange.awaitsUpstream = true
    return result
  }
}

function withXid(headers: Headers, xid: string, { commitIf }: ProxyOptions): Headers {
  const sent = inLowerCase(headers)
  // The proxy would remove the headers that Connection names.
  for (const name of ['connection', ...XID_SPELLINGS]) delete sent[name]
  // Otherwise the caller could choose whether commitIf gets a compressed body.
  if (commitIf) sent['accept-encoding'] = 'identity'
  return { ...sent, ...inLowerCase({ ...traceHeadersForUndici(), ...xidHeaders(xid) }) }
}

/** For an HTTP/2 upstream, the proxy drops every header whose name has a capital letter. */
function inLowerCase(headers: Headers): Headers {
  return Object.fromEntries(Object.entries(headers).map(([name, value]) => [name.toLowerCase(), value]))
}

/** @param head of the reply before the proxy gave it that of the upstream */
async function relay(
  reply: FastifyReply,
  exchange: Exchange,
  response: UpstreamResponse,
  head: Head,
  { commitIf, bufferLimit = DEFAULT_BUFFER_LIMIT, onResponse }: ProxyOptions & FromOptions
): Promise<void> {
  const { statusCode, headers } = response
  let { stream } = response
  try {
    if (exchange.isAnswered || isCallerGone(reply)) return discard(stream)
    if (statusCode >= 400) {
      const failure = new Error(`the upstream answered ${statusCode}`)
      if (statusCode >= 500) exchange.transaction.setRollbackOnly(failure)
      exchange.fail(failure)
    } else {
      const body = await readBody(stream, bufferLimit, exchange)
      if (commitIf && (await commitIf({ statusCode, headers, body }, reply.request)) !== true)
        exchange.fail(new Error('commitIf refused the answer of the upstream'))
      if (exchange.isAnswered) return
      // A stream, as from a plain proxy, so that the upstream's headers still fit.
      stream = Readable.from([body], { objectMode: false })
    }
    exchange.awaitsUpstream = false
    // Trailers are not passed on, and Node.js throws if they are announced for a body that is not chunked.
    reply.removeHeader('trailer')
    if (onResponse) await onResponse(reply.request, reply, { ...response, stream })
    else reply.send(stream)
  } catch (error) {
    if (exchange.isAnswered) return
    restoreHead(reply, head)
    reply.send(error instanceof Error ? error : new Error(String(error)))
  }
}

/** Reads the whole body before the commit, because it can still break off after a status of 200. */
async function readBody(stream: Readable, limit: number, { transaction }: Exchange): Promise<Buffer> {
  const chunks: Buffer[] = []
  let length = 0
  const stopListening = transaction.onAbort(() => discard(stream))
  try {
    for await (const chunk of stream as AsyncIterable<Buffer>) {
      length += chunk.length
      if (length > limit) throw new RangeError(`it is longer than bufferLimit, ${limit} bytes`)
      chunks.push(chunk)
    }
    return Buffer.concat(chunks)
  } catch (cause) {
    const { xid } = transaction
    const message = `the upstream's answer in ${xid} cannot be read: ${(cause as Error).message}`
    throw Object.assign(new SeataError('SEATA_CALL_FAILED', message, { xid, cause }), { statusCode: 502 })
  } finally {
    stopListening()
  }
}
