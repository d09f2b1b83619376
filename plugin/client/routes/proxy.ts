// Transactional routes of @fastify/http-proxy: the upstream gets the XID, and its whole answer decides.
import { Readable } from 'node:stream'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { SeataError } from '../common/errors.ts'
import { traceHeadersForUndici } from '../outgoing/attempts.ts'
import { XID_SPELLINGS, xidHeaders } from '../outgoing/headers.ts'
import { type AnswerOptions, readBody } from './commit-if.ts'
import type { Exchange } from './exchange.ts'
import { discard, type Head, headOf, removeHeader, restoreHead, withStatus } from './response.ts'

type Headers = Record<string, string | string[] | undefined>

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

/** Changes `reply.from` for one request, so that it also works if the proxy has a `handler` of its own. */
export function forwardInTransaction(reply: FastifyReply, exchange: Exchange, options: AnswerOptions): void {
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

function withXid(headers: Headers, xid: string, { commitIf }: AnswerOptions): Headers {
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
  { commitIf, bufferLimit, onResponse }: AnswerOptions & FromOptions
): Promise<void> {
  const { statusCode, headers } = response
  let { stream } = response
  try {
    if (exchange.isAnswered || exchange.isUnwanted) return discard(stream)
    if (statusCode >= 400) {
      const failure = new Error(`the upstream answered ${statusCode}`)
      if (statusCode >= 500) exchange.transaction.setRollbackOnly(failure)
      exchange.fail(failure)
    } else {
      const body = await readAnswer(stream, bufferLimit, exchange)
      if (commitIf && (await commitIf({ statusCode, headers, body }, reply.request)) !== true)
        exchange.fail(new Error('commitIf refused the answer of the upstream'))
      if (exchange.isAnswered) return
      // A stream, as from a plain proxy, so that the upstream's headers still fit.
      stream = Readable.from([body], { objectMode: false })
    }
    exchange.awaitsUpstream = false
    // Trailers are not passed on, and Node.js throws if they are announced for a body that is not chunked.
    removeHeader(reply, 'trailer')
    if (onResponse) await onResponse(reply.request, reply, { ...response, stream })
    else reply.send(stream)
  } catch (error) {
    if (exchange.isAnswered) return
    restoreHead(reply, head)
    reply.send(error instanceof Error ? error : new Error(String(error)))
  }
}

/** Reads the whole body before the commit, because it can still break off after a status of 200. */
async function readAnswer(stream: Readable, limit: number | undefined, { transaction }: Exchange): Promise<Buffer> {
  try {
    return await readBody(stream, transaction, limit)
  } catch (cause) {
    const { xid } = transaction
    const message = `the upstream's answer in ${xid} cannot be read: ${(cause as Error).message}`
    throw withStatus(new SeataError('SEATA_CALL_FAILED', message, { xid, cause }), 502)
  }
}
