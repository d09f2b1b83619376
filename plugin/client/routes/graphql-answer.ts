// Finds the errors in the answer to a GraphQL mutation, and removes the results that the rollback has undone.
import zlib from 'node:zlib'
import { DEFAULT_BUFFER_LIMIT, type UpstreamAnswer } from './commit-if.ts'
import type { Operation } from './graphql-request.ts'

interface Result {
  readonly data?: unknown
  readonly errors?: unknown
  /** The later parts of an answer with `@defer` or `@stream` have their results and errors in these lists. */
  readonly incremental?: unknown
  readonly completed?: unknown
}
type Answer = Pick<UpstreamAnswer, 'headers' | 'body'>

const TYPES = /json|^multipart\/mixed|^text\/event-stream/i
const IN_PARTS = /^(multipart\/mixed|text\/event-stream)/i
/** Each part of such an answer is one line of JSON. */
const PART = /(?<=^|\n)(?:data: ?)?(\{[^\n]*\})/g
const DECODERS = new Map<string, 'unzipSync' | 'brotliDecompressSync' | 'zstdDecompressSync'>([
  ['gzip', 'unzipSync'],
  ['deflate', 'unzipSync'],
  ['br', 'brotliDecompressSync'],
  ['zstd', 'zstdDecompressSync']
])
const KEYS = ['data', 'errors', 'extensions', 'hasNext', 'pending', 'incremental', 'completed', 'path', 'label']
const ROLLED_BACK = [{ message: 'rolled back, because another operation of the request has failed' }]

export function mayHaveResults({ headers }: Pick<Answer, 'headers'>): boolean {
  return TYPES.test(String(headers['content-type'] ?? 'json'))
}

/**
 * The answer as it is true after a rollback: JSON with all errors, and without data. Undefined if it has no errors.
 * Throws if the answer cannot be decoded.
 * @param operation unless it is `mutation`, the route may be no GraphQL server at all, so the answer must have
 * GraphQL's form
 */
export function afterRollback(answer: Answer, operation: Operation, limit = DEFAULT_BUFFER_LIMIT): string | undefined {
  const text = decoded(answer, limit).toString()
  if (!text.includes('"errors"')) return undefined
  const isInParts = IN_PARTS.test(String(answer.headers['content-type']))
  const parsed = isInParts ? Array.from(text.matchAll(PART), ([, part]) => parse(part!)).flat() : parse(text)
  const results = [parsed].flat()
  const errors = results.flatMap(errorsIn)
  if (errors.length === 0 || (operation !== 'mutation' && !hasGraphQLForm(results, errors))) return undefined
  if (isInParts) return JSON.stringify({ data: null, errors })
  return JSON.stringify(Array.isArray(parsed) ? parsed.map(withoutData) : withoutData(parsed))
}

function hasGraphQLForm(results: readonly (Result | null)[], errors: readonly unknown[]): boolean {
  const keys = results.flatMap((one) => Object.keys(one ?? {}))
  return (
    keys.includes('data') && keys.every((key) => KEYS.includes(key)) && errors.some((one) => 'message' in Object(one))
  )
}

function decoded({ headers, body }: Answer, maxOutputLength: number): Buffer {
  const encoding = String(headers['content-encoding'] ?? 'identity').toLowerCase()
  // Yoga calls the encoding of its event streams `none`.
  if (encoding === 'identity' || encoding === 'none' || body.length === 0) return body
  const decoder = DECODERS.get(encoding)
  if (!decoder) throw new TypeError(`the answer to a GraphQL mutation has the unknown encoding ${encoding}`)
  try {
    return zlib[decoder](body, { maxOutputLength })
  } catch (error) {
    throw error instanceof RangeError
      ? new RangeError(`the body is longer than bufferLimit, ${maxOutputLength} bytes`)
      : error
  }
}

function parse(text: string): Result | Result[] | null {
  try {
    return JSON.parse(text)
  } catch {
    return null
  }
}

function errorsIn(result: unknown): unknown[] {
  const { errors, incremental, completed } = (result ?? {}) as Result
  const later = [incremental, completed].flatMap((list) => (Array.isArray(list) ? list.map((one) => one?.errors) : []))
  return [errors, ...later].flatMap((list) => (Array.isArray(list) ? list : []))
}

/** A result without the key `data` tells the client that its operation was not even started. */
function withoutData(result: Result | null): Result {
  const errors = errorsIn(result).length > 0 ? result!.errors : ROLLED_BACK
  return { ...result, ...(result?.data !== undefined && { data: null }), errors }
}
