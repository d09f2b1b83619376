// Reads a route's whole response before the commit, for `commitIf` and for the store of idempotency keys.
import type { FastifyRequest } from 'fastify'
import { withReason } from '../common/reasons.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'
import { type AnswerOptions, readBody, type UpstreamAnswer } from './commit-if.ts'
import type { OwnAnswer } from './own-answer.ts'
import { type Head, type HttpError, withStatus } from './response.ts'

export interface WholeAnswerOptions extends AnswerOptions {
  /** Gets the response that is about to be committed. If it rejects, the transaction rolls back. */
  readonly store?: (answer: UpstreamAnswer) => Promise<void>
}

interface Reading {
  readonly request: FastifyRequest
  readonly transaction: ManagedTransaction
  readonly own: OwnAnswer
  readonly options: WholeAnswerOptions
  fail(cause: unknown): void
}

const refused = () => withReason(new Error('commitIf refused the answer'))

/**
 * Resolves with the body, which takes the place of a stream, or with an error that replaces the response. A rollback
 * ends the wait, with neither.
 */
export async function readWholeAnswer(
  reading: Reading,
  { status, headers }: Head,
  payload: unknown
): Promise<{ body?: Buffer; error?: HttpError }> {
  const { transaction, options } = reading
  const read = async () => {
    const body = await readBody(payload, transaction, options.bufferLimit)
    const answer = { statusCode: status, headers, body } as UpstreamAnswer
    if (await isAccepted(reading, answer)) await options.store?.(answer)
    else reading.fail(refused())
    return payload ? { body } : {}
  }
  try {
    return await Promise.race([read(), new Promise<object>((resolve) => transaction.onAbort(() => resolve({})))])
  } catch (cause) {
    reading.fail(cause)
    const error = new Error(`the answer cannot be committed: ${(cause as Error)?.message}`, { cause })
    return { error: withStatus(error, 500) }
  }
}

async function isAccepted({ request, transaction, own, options }: Reading, answer: UpstreamAnswer): Promise<boolean> {
  const { commitIf } = options
  if (!commitIf) return true
  // A hook may have removed the body that reports a failure, as it does for a 304 or for HEAD.
  const removed = answer.body.length === 0 && own.serialize()
  if (removed && (await commitIf({ ...answer, ...removed }, request)) !== true) {
    own.refuse(refused())
    if (transaction.isLauncher) return false
  }
  return (await commitIf(answer, request)) === true
}
