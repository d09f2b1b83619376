// `commitIf`: for frameworks and upstreams that report errors with a successful status, the whole answer decides.
import { Readable } from 'node:stream'
import type { FastifyRequest } from 'fastify'
import { invalidOption } from '../common/errors.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'
import { discard, isWebStream } from './response.ts'

/** The answer of a proxy's upstream, or of the route's own handler. */
export interface UpstreamAnswer {
  readonly statusCode: number
  readonly headers: Record<string, string | string[] | undefined>
  readonly body: Buffer
}

export interface AnswerOptions {
  readonly commitIf?: ((answer: UpstreamAnswer, request: FastifyRequest) => boolean | Promise<boolean>) | undefined
  /** The longest stream that is read before the commit, in bytes. Default: 1 MiB. */
  readonly bufferLimit?: number | undefined
}

export const DEFAULT_BUFFER_LIMIT = 1024 * 1024

/** The options as the app gives them. */
export interface GivenAnswerOptions extends Omit<AnswerOptions, 'commitIf'> {
  /**
   * A function that is called for an answer with a status below 400. Unless it returns true, the transaction is rolled
   * back. The caller gets the answer in both cases. `'status'` says that every failure has a status of 400 or above.
   */
  readonly commitIf?: AnswerOptions['commitIf'] | 'status'
}

/** The app's own handler can throw, but only the app knows how a backend reports a failure. */
export function checkForProxy<Options extends GivenAnswerOptions>(options: Options): Options {
  if (options.commitIf) return options
  const choices =
    "a function that recognizes a successful answer, or 'status' if the backend reports every failure with a status of 400 or above"
  throw invalidOption('commitIf', `set for a transactional proxy: ${choices}`)
}

export function checkAnswerOptions({ commitIf = 'status', bufferLimit }: GivenAnswerOptions): void {
  if (commitIf !== 'status' && typeof commitIf !== 'function')
    throw invalidOption('commitIf', "a function, or 'status'")
  if (bufferLimit !== undefined && !(Number.isSafeInteger(bufferLimit) && bufferLimit >= 0))
    throw invalidOption('bufferLimit', 'a number of bytes')
}

/** Reads any payload that Fastify can send. Gives up when the transaction is rolled back. */
export async function readBody(
  payload: unknown,
  transaction: ManagedTransaction | undefined,
  limit = DEFAULT_BUFFER_LIMIT
): Promise<Buffer> {
  if (Buffer.isBuffer(payload)) return payload
  if (!payload || typeof payload === 'string') return Buffer.from(String(payload ?? ''))
  // `fromWeb` refuses imitations of a web stream, such as that of GraphQL Yoga.
  const convert = payload instanceof ReadableStream ? Readable.fromWeb : Readable.from
  const stream = isWebStream(payload) ? convert(payload as never) : (payload as Readable)
  const chunks: Buffer[] = []
  let length = 0
  const stopListening = transaction?.onAbort(() => discard(stream))
  try {
    for await (const chunk of stream) {
      length += Buffer.byteLength(chunk)
      if (length > limit) throw new RangeError(`the body is longer than bufferLimit, ${limit} bytes`)
      chunks.push(Buffer.from(chunk))
    }
    return Buffer.concat(chunks)
  } finally {
    stopListening?.()
  }
}
