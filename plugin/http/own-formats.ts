// Makes our routes read requests and write JSON in the same way everywhere, whatever an app has configured for its own routes.
import { parse } from 'node:querystring'
import type { FastifyInstance } from 'fastify'
import { safeJson } from '../../tc-core/base/one-line.ts'
import { JSON_TYPE, useBodyParsers } from './body.ts'
import { checkLeniently } from './validation.ts'

/** Call this before the routes of the scope are added. */
export function useOwnFormats(scope: FastifyInstance): void {
  useBodyParsers(scope)
  scope.setValidatorCompiler(({ schema }) => checkLeniently(schema as object))
  scope.addHook('onRequest', async (request) => {
    request.query = parse(/\?([^#]*)/.exec(request.url)?.[1] ?? '')
  })
  // Answers contain names from clients, and people read them in terminals.
  scope.addHook('onSend', (_request, reply, payload, done) => {
    const isJson = typeof payload === 'string' && String(reply.getHeader('content-type')).startsWith(JSON_TYPE)
    done(null, isJson ? safeJson(payload) : payload)
  })
}
