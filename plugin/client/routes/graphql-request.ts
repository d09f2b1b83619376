// Recognizes the GraphQL requests that may write. Their server catches the errors of resolvers, and answers with 200.
import type { FastifyRequest } from 'fastify'

/**
 * `unseen`: the request has signs of GraphQL, but does not show its operation, such as a persisted one.
 * `opaque`: its body cannot be read here, and may be anything.
 */
export type Operation = 'mutation' | 'unseen' | 'opaque' | undefined

interface Params {
  readonly query?: unknown
  readonly operationName?: unknown
  readonly extensions?: { readonly persistedQuery?: unknown }
}

/** How much is kept of a body that the app streams, as a proxy does. */
export const MAX_KEPT_BYTES = 64 * 1024
/** The keys with which servers name a persisted operation. The last two count only beside `variables`. */
const PERSISTED = ['documentId', 'doc_id', 'persisted']
const PERSISTED_WITH_VARIABLES = ['id', 'queryId', 'operationName']
/** A body of these types can hide an operation by being long, compressed or escaped. */
const TYPES = /^application\/(json|graphql|x-www-form-urlencoded)/i
const IN_TEXT = /"(query|operationName|variables|persistedQuery|documentId|doc_id)"\s*:|name="?operations\b|(^|&)query=/
/** Texts and comments are tokens of their own. The end of a text is optional, so that matching takes linear time. */
const TOKEN = /"""[\s\S]*?(?:(?<!\\)"""|$)|"(?:[^"\\]+|\\.)*"?|#[^\n\r]*|@?\w+|[{}()]/g

const streamed = new WeakMap<FastifyRequest, { readonly chunks: Buffer[]; length: number }>()

/** Keeps the start of a body that no parser has read before the handler. */
export function noteChunk(request: FastifyRequest, chunk: Buffer | string): void {
  const kept = streamed.get(request) ?? { chunks: [], length: 0 }
  if (kept.length >= MAX_KEPT_BYTES) return
  const copy = Buffer.from(chunk.slice(0, MAX_KEPT_BYTES - kept.length))
  kept.chunks.push(copy)
  kept.length += copy.length
  streamed.set(request, kept)
}

export function operationOf(request: FastifyRequest): Operation {
  const chunks = streamed.get(request)?.chunks
  const body = chunks ? Buffer.concat(chunks) : request.body
  if (typeof body !== 'string' && !Buffer.isBuffer(body)) return inBatch(body)
  const text = (typeof body === 'string' ? body : body.toString('utf8', 0, MAX_KEPT_BYTES)).slice(0, MAX_KEPT_BYTES)
  const { 'content-type': type = '', 'content-encoding': encoding } = request.headers
  const isWhole = body.length < MAX_KEPT_BYTES && !encoding
  if (isWhole && /^application\/graphql\s*(;|$)/i.test(type)) return inParams({ query: text })
  try {
    return inBatch(JSON.parse(text))
  } catch {
    const isLongForm = !isWhole && /^multipart\/form-data/i.test(type)
    if (IN_TEXT.test(text)) return 'unseen'
    return TYPES.test(type) || isLongForm ? 'opaque' : undefined
  }
}

function inBatch(body: unknown): Operation {
  if (!Array.isArray(body)) return inParams(body)
  const operations = body.map(inParams)
  return operations.includes('mutation') ? 'mutation' : operations.find(Boolean)
}

function inParams(params: unknown): Operation {
  if (typeof params !== 'object' || params === null) return undefined
  const { query, operationName, extensions } = params as Params
  if (typeof query === 'string' && query.includes('{')) return isMutation(query, operationName) ? 'mutation' : undefined
  const has = (key: string) => key in params
  const isUpload = has('operations') && has('map')
  const isPersisted = PERSISTED.some(has) || (has('variables') && PERSISTED_WITH_VARIABLES.some(has))
  return isUpload || isPersisted || extensions?.persistedQuery ? 'unseen' : undefined
}

/** A document may define several operations, of which `name` selects one. */
function isMutation(document: string, name: unknown): boolean {
  if (!document.includes('mutation')) return false
  let depth = 0
  /** The words in front of the next selection set, such as `mutation Pay`. */
  let head: string[] = []
  for (const [token] of document.matchAll(TOKEN)) {
    if (token === '{' && depth === 0) {
      if (head[0] === 'mutation' && (!name || head[1] === name)) return true
      head = []
    }
    if (token === '{' || token === '(') depth++
    else if (token === '}' || token === ')') depth--
    else if (depth === 0 && /^\w/.test(token)) head.push(token)
  }
  return false
}
