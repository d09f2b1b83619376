// Adds the XID to calls of fetch and undici, with an interceptor. Their diagnostics channel cannot find the
// transaction: for a queued request, it fires in the context of another request.

import { AsyncLocalStorage } from 'node:async_hooks'
import { pairsOf } from '../../../tc-core/base/undici-request.ts'
import { SeataError } from '../common/errors.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'
import { Attempts, CALL_HEADER, marksForward } from './attempts.ts'
import { checkWithheld } from './call.ts'
import type { Calls } from './calls.ts'
import {
  callHeaders,
  headerIn,
  isCallHeader,
  ROLLBACK_ONLY_HEADER,
  traceHeaders,
  WITHHELD_HEADER,
  xidsIn
} from './headers.ts'
import { bufferIfReady, needsBuffer } from './http2.ts'

interface DispatchOptions {
  readonly origin?: string | URL | undefined
  readonly method: string
  readonly path: string
  readonly headers?: unknown
  readonly body?: unknown
}
type Dispatch = (options: DispatchOptions, handler: object) => boolean

/** For `dispatcher.compose`. Generic, so that it fits the types of any version of undici. */
export type Interceptor = <D extends (options: never, handler: never) => boolean>(dispatch: D) => D

type OnAnswer = (answer: { statusCode: number; headers: object }) => void
type Header = readonly [name: string, value: unknown]

/**
 * Undici has two generations of handlers. These are the methods of both that end a call, with the position of the
 * status or error in their arguments. The headers follow the status.
 */
const RESULT_AT: ReadonlyMap<string | symbol, number> = new Map([
  ['onHeaders', 0],
  ['onUpgrade', 0],
  ['onError', 0],
  ['onResponseStart', 1],
  ['onRequestUpgrade', 1],
  ['onResponseError', 1]
])
/** The methods after which no further request is sent. */
const LAST: readonly unknown[] = [
  'onComplete',
  'onUpgrade',
  'onError',
  'onResponseEnd',
  'onRequestUpgrade',
  'onResponseError'
]

export function createInterceptor(calls: Calls): Interceptor {
  // Marks options that have the XID already: a call passes twice if the program has composed its dispatcher from the
  // global one.
  const carries = Symbol('carries the XID')

  const intercept =
    (dispatch: Dispatch): Dispatch =>
    (options, handler) => {
      if (carries in options) {
        const isListed = calls.origins.has(originOf(options))
        return dispatch(isListed ? options : { ...options, headers: toObject(withoutXid(options.headers)) }, handler)
      }
      const { transactions } = calls
      const place = transactions.place()
      if (place.kind === 'outside') return dispatch(options, handler)
      // An iterator of headers can be read only once.
      if (Symbol.iterator in Object(options.headers) && !Array.isArray(options.headers))
        options = { ...options, headers: toObject(listOf(options.headers)) }
      const given = listOf(options.headers)
      // A socket keeps the context in which it was opened, and later serves other callers.
      const send: Dispatch = (sent, observed) => transactions.outside(() => dispatch(sent, observed))
      if (given.some((header) => marksForward(...header))) return send(options, observe(handler))
      const origin = originOf(options)
      if (origin === '' && calls.origins.size > 0 && place.transaction) {
        const message = 'a call in a transaction needs the option origin, also on a Pool or Client'
        throw new SeataError('SEATA_OPTION_INVALID', message, { xid: place.transaction.xid })
      }
      const { method } = options
      const plan = calls.plan({ method, isListed: calls.origins.has(origin), xids: xidsIn(given), canWait: true })
      switch (plan.kind) {
        case 'untouched':
          return send(options, observe(handler))
        case 'refuse':
          throw plan.transaction.refuseLateWork()
        case 'wait':
          Promise.resolve(transactions.admit(() => intercept(dispatch)(options, handler))).catch((error) =>
            reject(handler, error)
          )
          return true
        case 'withhold': {
          const headers = { ...toObject(given), [WITHHELD_HEADER]: 'true' }
          const check: OnAnswer = (answer) =>
            checkWithheld(plan.transaction, origin, headerIn(answer.headers, ROLLBACK_ONLY_HEADER))
          return send({ ...options, headers }, observe(handler, undefined, check))
        }
        case 'join':
          return join(plan.transaction, options, handler, send)
      }
    }

  function join(transaction: ManagedTransaction, options: DispatchOptions, handler: object, send: Dispatch): boolean {
    const origin = originOf(options)
    const headers = toObject(withXid(options.headers, transaction))
    const attempts = new Attempts(calls.begin(transaction, origin), calls.origins)
    const sent = { ...options, [carries]: true, headers: { ...headers, [CALL_HEADER]: attempts.id } }
    const observed = observe(handler, attempts, (answer) => attempts.checkAnswer(answer))
    if (needsBuffer(origin, headers, options.body)) {
      bufferIfReady(options.body)
        .then((body) => send({ ...sent, body }, observed))
        .catch((error) => reject(observed, error))
      return true
    }
    try {
      return send(sent, observed)
    } catch (error) {
      attempts.end(error as Error)
      attempts.close()
      throw error
    }
  }

  return intercept as unknown as Interceptor
}

function reject(
  handler: { onError?(error: unknown): void; onResponseError?(controller: null, error: unknown): void },
  error: unknown
): void {
  if (handler.onError) handler.onError(error)
  else handler.onResponseError?.(null, error)
}

function originOf({ origin }: DispatchOptions): string {
  return URL.parse(String(origin))?.origin ?? ''
}

/** Undici takes headers as an object, as an iterable of pairs, or as a flat array. */
function listOf(headers: unknown): Header[] {
  if (Array.isArray(headers) && !Array.isArray(headers[0])) return pairsOf(headers)
  return Symbol.iterator in Object(headers) ? [...(headers as Iterable<Header>)] : Object.entries(headers ?? {})
}

function withoutXid(headers: unknown): Header[] {
  return listOf(headers).filter(([name]) => !isCallHeader(name))
}

function withXid(headers: unknown, transaction: ManagedTransaction): Header[] {
  const given = withoutXid(headers)
  const trace = Object.entries(traceHeaders()).filter(([name]) =>
    given.every(([other]) => other.toLowerCase() !== name)
  )
  return [...given, ...trace, ...Object.entries(callHeaders(transaction))]
}

/** The form that undici's own interceptors understand. A repeated name gets a list of values. */
function toObject(headers: readonly Header[]): Record<string, unknown> {
  const byName = Map.groupBy(headers, ([name]) => name)
  return Object.fromEntries(
    [...byName].map(([name, same]) => [name, same.length === 1 ? same[0]![1] : same.flatMap(([, value]) => value)])
  )
}

/**
 * Reports the result of the call. The handler runs in the caller's context, because it may dispatch a redirect or a
 * retry.
 */
function observe(handler: object, attempts?: Attempts, onAnswer?: OnAnswer): object {
  const inContext = AsyncLocalStorage.snapshot()
  return new Proxy(handler, {
    get(target, key) {
      const member = Reflect.get(target, key)
      if (typeof member !== 'function') return member
      return (...args: unknown[]) => {
        const at = RESULT_AT.get(key)
        const result = at === undefined ? undefined : (args[at] as number | Error)
        if (typeof result === 'number') onAnswer?.({ statusCode: result, headers: Object(args[at! + 1]) })
        try {
          return inContext(() => member.apply(target, args))
        } finally {
          const isInterim = typeof result === 'number' && result < 200 && result !== 101
          if (result !== undefined && !isInterim) attempts?.end(result)
          if (LAST.includes(key)) attempts?.close()
        }
      }
    }
  })
}
