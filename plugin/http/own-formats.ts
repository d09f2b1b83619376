// Makes our routes read requests and write answers in the same way everywhere, whatever an app has configured for its
// own routes.
import { parse } from 'node:querystring'
import { Stream } from 'node:stream'
import type { FastifyInstance, FastifyReply } from 'fastify'
import { safeJson } from '../../tc-core/base/one-line.ts'
import { JSON_TYPE, useBodyParsers } from './body.ts'
import { checkLeniently } from './validation.ts'

/** Call this before the routes of the scope are added. */
export function useOwnFormats(scope: FastifyInstance): void {
  useBodyParsers(scope)
  scope.setValidatorCompiler(({ schema }) => checkLeniently(schema as object))
  // The schemas of answers are only for the documentation. With a reply serializer, Fastify applies them to nothing but
  // its own errors.
  scope.setReplySerializer((payload) => JSON.stringify(payload))
  scope.setSerializerCompiler(() => (error) => JSON.stringify(error, ['statusCode', 'code', 'error', 'message']))
  // Hide our routes from the app's @fastify/swagger.
  scope.addHook('onRoute', (route) => {
    route.schema = { ...route.schema, hide: true }
  })
  scope.addHook('onRequest', async (request, reply) => {
    request.query = parse(/\?([^#]*)/.exec(request.url)?.[1] ?? '')
    // A scope cannot opt out of the app's preSerialization hooks or of reply.serializer(), but neither is applied to a
    // buffer.
    const send = reply.send.bind(reply)
    reply.send = (payload?: unknown) => send(serialized(reply, payload))
  })
  // Answers contain names from clients, and people read them in terminals. Fastify writes its own errors as text.
  scope.addHook('onSend', (_request, reply, payload, done) =>
    done(null, typeof payload === 'string' && isJson(reply) ? safeJson(payload) : payload)
  )
}

/**
 * Serializes a payload into a buffer. Errors are left as they are, for the error handler. That includes plain objects
 * with an error status, which plugins such as @fastify/rate-limit throw.
 */
function serialized(reply: FastifyReply, payload: unknown): unknown {
  if (payload === undefined || [Error, Stream, Uint8Array].some((kind) => payload instanceof kind)) return payload
  const { status, statusCode = status } = Object(payload)
  if (statusCode >= 400) return payload
  const isText = typeof payload === 'string'
  const type = String(reply.getHeader('content-type') ?? (isText ? 'text/plain' : JSON_TYPE))
  reply.type(type.includes('charset') ? type : `${type}; charset=utf-8`)
  const text = isText ? payload : JSON.stringify(payload)
  return Buffer.from(isJson(reply) ? safeJson(text) : text)
}

const isJson = (reply: FastifyReply) => String(reply.getHeader('content-type')).startsWith(JSON_TYPE)
