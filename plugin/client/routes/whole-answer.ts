// Reads a route's whole response before the decision, because a successful status can hide a failure, and because an
// idempotency key stores the response.
import type { FastifyRequest } from 'fastify'
import { invalidOption } from '../common/errors.ts'
import { withReason } from '../common/reasons.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'
import { type AnswerOptions, DEFAULT_BUFFER_LIMIT, readBody, type UpstreamAnswer } from './commit-if.ts'
import { afterRollback, mayHaveResults } from './graphql-answer.ts'
import { type Operation, operationOf } from './graphql-request.ts'
import type { OwnAnswer } from './own-answer.ts'
import { type Head, type HttpError, isStreamed, withStatus } from './response.ts'

export interface WholeAnswerOptions extends AnswerOptions {
  /** Only for a proxy: whether its `commitIf` has already seen the answer of the upstream. */
  readonly isJudged?: boolean
  /** Gets the response that is about to be committed. If it rejects, the transaction rolls back. */
  readonly store?: (answer: UpstreamAnswer) => Promise<void>
}

interface Reading {
  readonly request: FastifyRequest
  readonly transaction: ManagedTransaction
  readonly own: OwnAnswer
  readonly options: WholeAnswerOptions
  hasFailed(): boolean
  fail(cause: unknown): void
  /** Like `fail`, but the response itself tells the caller so, and may keep its status in a joined route. */
  refuse(cause: Error): void
}

/** What takes the place of the response's head and body, or an error that takes the place of both. */
export interface Replacement {
  readonly head?: Head
  readonly body?: Buffer
  readonly error?: HttpError
}

const MULTI_STATUS = 207
const NOT_MODIFIED = 304
const CONDITIONS = ['if-none-match', 'if-modified-since']
const ABOUT_BYTES = ['content-encoding', 'content-length']

/**
 * Undefined if nobody needs the whole response, so that the decision begins without delay. A rollback ends the wait,
 * with no replacement.
 */
export function readWholeAnswer(reading: Reading, head: Head, payload: unknown): Promise<Replacement> | undefined {
  const { transaction, options } = reading
  // After the app's own call of `commit()`, the response decides nothing.
  if (transaction.isEnded && !transaction.isRollbackOnly) return undefined
  const mayCommit = head.status < 400 && !reading.hasFailed() && !transaction.isEnded
  const operation = mayHaveResults(head as UpstreamAnswer & Head) ? mutationOf(reading) : undefined
  // An opaque request is most likely no GraphQL, so it must not hold back or limit a response.
  const mutation = operation !== 'opaque' || (mayCommit && isAtHand(options, head, payload)) ? operation : undefined
  const isNeeded = mayCommit && (options.commitIf || options.store || head.status === MULTI_STATUS)
  if (!isNeeded && !mutation) return undefined
  const whole = read(reading, head, payload, { mayCommit, mutation })
  const stopped = new Promise<Replacement>((resolve) => transaction.onAbort(() => resolve({})))
  return (transaction.isEnded ? whole : Promise.race([whole, stopped])).catch((cause) => {
    reading.fail(cause)
    return { error: withStatus(new Error(`the answer cannot be committed: ${cause?.message}`, { cause }), 500) }
  })
}

/** An operation that the request does not show may be a query, whose partial results must stay if it has no work. */
function mutationOf({ request, transaction }: Reading): Operation {
  const operation = operationOf(request)
  return operation === 'mutation' || transaction.hasBranches || transaction.writers.hasOwnWrite ? operation : undefined
}

/** Whether the body is known to fit into the buffer. A proxy has read a successful answer already. */
function isAtHand(options: WholeAnswerOptions, { headers }: Head, payload: unknown): boolean {
  const { isJudged, bufferLimit = DEFAULT_BUFFER_LIMIT } = options
  return isJudged !== undefined || !isStreamed(payload) || Number(headers['content-length']) <= bufferLimit
}

async function read(
  reading: Reading,
  head: Head,
  payload: unknown,
  { mayCommit, mutation }: { mayCommit: boolean; mutation: Operation }
): Promise<Replacement> {
  const { transaction, options } = reading
  const { commitIf, isJudged, bufferLimit } = options
  const hasJudge = commitIf !== undefined || isJudged
  if (mayCommit && head.status === MULTI_STATUS && !hasJudge)
    throw invalidOption('commitIf', 'set on a route that answers 207, because that status can hide failures')
  if (isJudged && !mutation && !options.store) return {}
  const body = await readBody(payload, transaction.isEnded ? undefined : transaction, bufferLimit)
  const answer = { statusCode: head.status, headers: head.headers, body } as UpstreamAnswer
  const corrected = mutation && afterRollback(answer, mutation, bufferLimit)
  let isCommitting = mayCommit
  if (mayCommit && commitIf && !(await isAccepted(reading, answer))) {
    isCommitting = false
    reading.fail(withReason(new Error('commitIf refused the answer')))
  } else if (mayCommit && mutation && !hasJudge && (corrected || hasHiddenErrors(reading, answer, mutation))) {
    isCommitting = false
    reading.refuse(withReason(new Error('the mutation has errors')))
  }
  if (isCommitting) await options.store?.(answer)
  else if (corrected) return { head: asJson(head), body: Buffer.from(corrected) }
  return payload ? { body } : {}
}

async function isAccepted({ request, own, options }: Reading, answer: UpstreamAnswer): Promise<boolean> {
  const { commitIf } = options
  // A hook may have removed the body that reports a failure, as it does for a 304 or for HEAD.
  const removed = answer.body.length === 0 && own.serialize()
  if (removed && (await commitIf!({ ...answer, ...removed }, request)) !== true) return false
  return (await commitIf!(answer, request)) === true
}

/** Whether a hook has removed the errors of a mutation. The caller can cause that with If-None-Match. */
function hasHiddenErrors({ own, request }: Reading, { statusCode }: UpstreamAnswer, mutation: Operation): boolean {
  const sent = own.serialize()
  // An opaque request is most likely no GraphQL, and without a condition, a 304 is the answer that the service meant.
  const mayHide = mutation !== 'opaque' || CONDITIONS.some((name) => name in request.headers)
  if (!sent && statusCode === NOT_MODIFIED && mayHide)
    throw new Error('the status 304 hides whether the mutation has errors')
  return sent !== undefined && afterRollback({ headers: {}, body: sent.body }, mutation) !== undefined
}

function asJson({ status, headers: given }: Head): Head {
  const headers = { ...given }
  for (const name of ABOUT_BYTES) delete headers[name]
  if (!/json/i.test(String(headers['content-type']))) headers['content-type'] = 'application/json; charset=utf-8'
  return { status, headers }
}
