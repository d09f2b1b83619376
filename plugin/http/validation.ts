// How the API validates requests and reports errors. This does not depend on what the app has set for its own routes.
// Unknown fields are refused, because a misspelt filter would otherwise match all transactions.

import { Ajv, type ErrorObject, type ValidateFunction } from 'ajv'
import type { FastifyInstance, FastifySchemaValidationError } from 'fastify'
import { NotAnswered, type Unanswered } from '../../gateway/operations/not-answered.ts'
import { neverCache } from './route-options.ts'

const options = { useDefaults: true, strict: false, validateSchema: false } as const
const bodies = new Ajv(options)
/** Validates queries and path parameters. Their values are strings, so it converts them. */
const texts = new Ajv({ ...options, coerceTypes: true })
/** Converts types as Fastify does by default. */
const lenient = new Ajv({ ...options, coerceTypes: 'array' })

const STATUS: Readonly<Record<Unanswered, number>> = { unavailable: 503, late: 504, 'too-old': 501, ambiguous: 400 }

/** An answer other than 200, with a reason for people. */
export class Refused extends Error {
  readonly statusCode: number

  constructor(statusCode: number, message: string) {
    super(message)
    this.statusCode = statusCode
  }
}

export function useValidation(scope: FastifyInstance): void {
  scope.setValidatorCompiler(({ schema, httpPart }) =>
    httpPart === 'body' ? checkOf(bodies, schema as object) : checkOfTexts(schema as object)
  )
  neverCache(scope)
  scope.setSchemaErrorFormatter((errors, part) => new Refused(400, textOf(errors, part)))
  scope.setErrorHandler((error: Error & { statusCode?: number }, request, reply) => {
    const status = error instanceof NotAnswered ? STATUS[error.reason] : (error.statusCode ?? 500)
    if (status === 500) request.log.error({ err: error }, 'a request to the API failed')
    return reply.code(status).send({ error: error.message })
  })
}

/** Validates queries and path parameters, whose values are converted from strings. */
export const checkOfTexts = (schema: object) => checkOf(texts, schema)

/** Validates with Fastify's default conversions, for the routes outside the API. */
export const checkLeniently = (schema: object) => checkOf(lenient, schema)

/** Compiles the schema at its first use, because compiling all schemas would take a tenth of the startup time. */
function checkOf(ajv: Ajv, schema: object) {
  let validate: ValidateFunction | undefined
  return (data: unknown) => {
    validate ??= ajv.compile(schema)
    return validate(data) || { error: validate.errors as unknown as Error }
  }
}

function textOf(errors: readonly FastifySchemaValidationError[], part: string): string {
  const { instancePath, params, message } = errors[0] as ErrorObject
  const place = `${part}${instancePath}`
  if (params.additionalProperty !== undefined) return `${place} has an unknown field: ${params.additionalProperty}`
  if (params.allowedValues) return `${place} must be one of ${params.allowedValues.join(', ')}`
  return `${place} ${message}`
}
