// What a transactional route does with a response that has not left yet.
import type { EventEmitter } from 'node:events'
import { validateHeaderName, validateHeaderValue } from 'node:http'
import type { Readable } from 'node:stream'
import type { FastifyReply } from 'fastify'

export interface Head {
  readonly status: number
  readonly headers: ReturnType<FastifyReply['getHeaders']>
}

export function headOf(reply: FastifyReply): Head {
  const headers = reply.getHeaders()
  // Fastify appends to this list in place.
  if (Array.isArray(headers['set-cookie'])) headers['set-cookie'] = [...headers['set-cookie']]
  return { status: reply.statusCode, headers }
}

/** Older versions of Fastify keep a header that was set on `reply.raw`. */
export function removeHeader(reply: FastifyReply, name: string): void {
  reply.removeHeader(name)
  if (!reply.raw.headersSent) reply.raw.removeHeader(name)
}

export function restoreHead(reply: FastifyReply, { status, headers }: Head): void {
  for (const name of Object.keys(reply.getHeaders())) removeHeader(reply, name)
  reply.headers(headers)
  // After reply.code(), a redirect by the error handler would keep this status.
  reply.raw.statusCode = status
}

/** If the caller of a HEAD request hangs up, the response of HTTP/2 does not report that. Only its stream does. */
export function onClose({ raw }: FastifyReply, listener: () => void): void {
  const emitter: EventEmitter = (raw as { stream?: EventEmitter }).stream ?? raw
  emitter.once('close', listener)
}

export type HttpError = Error & { readonly statusCode: number }

/** NestJS passes a status on only if the error has all fields of the package http-errors. */
export function withStatus(error: Error, status: number): HttpError {
  return Object.assign(error, { statusCode: status, status, expose: status < 500 })
}

/** Fastify applies the status and headers of a `Response` only after the last hook. Returns its body, or any other payload as it is. */
export function unpack(reply: FastifyReply, payload: unknown): unknown {
  if (Object.prototype.toString.call(payload) !== '[object Response]') return payload
  const { status, headers, body, bodyUsed } = payload as Response
  if (bodyUsed) throw new TypeError('the body of the Response has been read already')
  reply.code(status)
  for (const [name, value] of headers) reply.header(name, value)
  return body
}

/** Throws what would otherwise be thrown after the commit, when the response is written. */
export function checkSendable({ headers }: Head, payload: unknown): void {
  for (const [name, value] of Object.entries(headers)) {
    validateHeaderName(name)
    validateHeaderValue(name, value as string)
  }
  const isBytes = payload === undefined || payload === null || typeof payload === 'string' || Buffer.isBuffer(payload)
  if (!isBytes && !isStream(payload) && !isWebStream(payload))
    throw new TypeError(`a payload of type ${typeof payload} cannot be sent`)
}

/** A stream that fails while nobody listens would crash the process. Fastify still sees the failure when it sends the stream. */
export function hold(payload: unknown): void {
  if (isStream(payload)) payload.on('error', ignore)
}

export function discard(payload: unknown): void {
  if (isStream(payload)) payload.on('error', ignore).destroy?.()
  else if (isWebStream(payload)) payload.cancel().catch(ignore)
}

const isStream = (payload: unknown): payload is Readable => typeof (payload as Readable)?.pipe === 'function'
export const isWebStream = (payload: unknown): payload is ReadableStream =>
  typeof (payload as ReadableStream)?.getReader === 'function'
const ignore = () => {}

/**
 * Keeps code from writing a success to `reply.raw`, which passes no hook. Throwing could crash the process, for example in `pipe`. So the caller
 * gets the error that `refuse` returns, and all writes are dropped.
 */
export function guardRaw(reply: FastifyReply, mayWrite: () => boolean, refuse: () => Error & { code: string }): void {
  const { raw } = reply
  let state: 'guarded' | 'open' | 'refused' = 'guarded'
  for (const name of ['writeHead', 'flushHeaders', 'write', 'end'] as const) {
    const original = raw[name] as ((...args: unknown[]) => unknown) | undefined
    const guarded = (...args: unknown[]) => {
      if (state === 'guarded') {
        state = 'open'
        const status = name === 'writeHead' ? Number(args[0]) : raw.statusCode
        if (status < 400 && !mayWrite()) {
          const { code, message } = refuse()
          for (const header of raw.getHeaderNames()) raw.removeHeader(header)
          raw.writeHead(500, { 'content-type': 'application/json; charset=utf-8' })
          raw.end(JSON.stringify({ statusCode: 500, code, error: 'Internal Server Error', message }))
          state = 'refused'
        }
      }
      if (state === 'open') return original?.apply(raw, args)
      return name === 'write' ? true : raw
    }
    Object.assign(raw, { [name]: guarded })
  }
}
