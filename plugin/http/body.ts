// What a route accepts as its body. Each route that can have one declares it in its options, with one of the functions
// here.
import type { FastifyInstance, FastifyRequest, RouteShorthandOptions } from 'fastify'

export const JSON_TYPE = 'application/json'
export const FORM_TYPE = 'application/x-www-form-urlencoded'
/** Enough for a few names and a reason, even if every character is escaped. */
export const SMALL_BODY_BYTES = 64 * 1024

export interface BodyRules {
  readonly schema: object
  /** Default: SMALL_BODY_BYTES. */
  readonly bytes?: number
  /** Default: JSON. */
  readonly types?: readonly string[]
  /** An empty body, of any content type, counts as `{}`. */
  readonly isOptional?: boolean
  /** A request with neither a body nor a content type gets 415 instead of 400. */
  readonly needsType?: boolean
}

/**
 * The options of a route that reads its body. The checks run after all `onRequest` hooks, which is where callers are
 * authenticated.
 */
export function withBody(rules: BodyRules) {
  const { schema, bytes = SMALL_BODY_BYTES, types = [JSON_TYPE], isOptional = false, needsType = false } = rules
  return {
    bodyLimit: bytes,
    schema: { body: schema },
    preParsing: (request, reply, _payload, done) => {
      const type = mediaTypeOf(request)
      // A missing body has no wrong type. If one is needed, the schema refuses the request with 400.
      if (types.includes(type) || (isEmpty(request) && (isOptional || (type === '' && !needsType)))) return done()
      reply.code(415).send({ error: `the content-type must be ${types.join(' or ')}` })
    },
    preValidation: (request, _reply, done) => {
      if (isOptional) request.body ??= {}
      done()
    }
  } satisfies RouteShorthandOptions
}

/**
 * The options of a route that has no use for a body. Some clients send one all the same, so a small one is accepted.
 */
export const WITHOUT_BODY = { bodyLimit: SMALL_BODY_BYTES } as const

/**
 * Replaces the parsers that the scope has inherited: an app may have its own, for example to keep the bytes and check
 * their signature.
 */
export function useBodyParsers(scope: FastifyInstance): void {
  ignoreBodies(scope)
  const parseJson = scope.getDefaultJsonParser('error', 'error')
  scope.addContentTypeParser<string>(JSON_TYPE, { parseAs: 'string' }, (request, text, done) =>
    text === '' ? done(null) : parseJson(request, text, done)
  )
  scope.addContentTypeParser<string>(FORM_TYPE, { parseAs: 'string' }, (_request, text, done) =>
    done(null, Object.fromEntries(new URLSearchParams(text)))
  )
}

/** The routes of the scope read bodies of any type up to their limit, and drop them. */
export function ignoreBodies(scope: FastifyInstance): void {
  scope.removeAllContentTypeParsers()
  scope.addContentTypeParser('*', { parseAs: 'buffer' }, (_request, _bytes, done) => done(null))
}

function mediaTypeOf({ headers }: FastifyRequest): string {
  return (headers['content-type'] ?? '').split(';', 1)[0]!.trim().toLowerCase()
}

function isEmpty({ headers }: FastifyRequest): boolean {
  return headers['transfer-encoding'] === undefined && Number(headers['content-length'] ?? 0) === 0
}
