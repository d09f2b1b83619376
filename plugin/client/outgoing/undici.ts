// Adds the XID to calls of fetch and undici, with an interceptor. Their diagnostics channel cannot find the
// transaction: for a queued request, it fires in the context of another request.

import { AsyncLocalStorage } from 'node:async_hooks'
import { pairsOf } from '../../../tc-core/base/undici-request.ts'
import { SeataError } from '../common/errors.ts'
import { Attempts, CALL_HEADER, marksForward } from './attempts.ts'
import type { Calls } from './calls.ts'
import { callHeaders, traceHeaders, WORK_HEADER, XID_SPELLINGS } from './headers.ts'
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

type Header = readonly [name: string, value: unknown]

/**
 * Undici has two generations of handlers. These are the methods of both that end a call, with the position of the
 * status or error in their arguments.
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
      const transaction = calls.transactions.current()
      if (calls.transactions.isAfterCommit && calls.origins.has(originOf(options))) calls.transactions.noteLateWork()
      if (!transaction) return dispatch(options, handler)
      if (withoutXid(options.headers).some((header) => marksForward(...header))) {
        const observed = observe(handler, undefined)
        return calls.transactions.outside(() => dispatch(options, observed))
      }
      const origin = originOf(options)
      if (origin === '') {
        const message = 'a call in a transaction needs the option origin, also on a Pool or Client'
        throw new SeataError('SEATA_OPTION_INVALID', message, { xid: transaction.xid })
      }
      const isListed = calls.origins.has(origin)
      const pending = isListed && transaction.pendingOutcome()
      if (pending) {
        pending.then(() => intercept(dispatch)(options, handler)).catch((error) => reject(handler, error))
        return true
      }
      const headers = isListed && toObject(withXid(options.headers, transaction.xid))
      const call = isListed && calls.begin(transaction, origin).setTarget(options.method, options.path)
      const attempts = call ? new Attempts(call, calls.origins) : undefined
      const sent = attempts
        ? { ...options, [carries]: true, headers: { ...headers, [CALL_HEADER]: attempts.id } }
        : options
      const observed = observe(handler, attempts)
      // A socket keeps the context in which it was opened, and later serves other callers.
      const send = (options: DispatchOptions) => calls.transactions.outside(() => dispatch(options, observed))
      if (headers && needsBuffer(origin, headers, options.body)) {
        bufferIfReady(options.body)
          .then((body) => send({ ...sent, body }))
          .catch((error) => reject(observed, error))
        return true
      }
      try {
        return send(sent)
      } catch (error) {
        attempts?.end(error as Error)
        attempts?.close()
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
function withoutXid(headers: unknown): Header[] {
  let pairs: Header[]
  if (Array.isArray(headers) && !Array.isArray(headers[0])) pairs = pairsOf(headers)
  else if (Symbol.iterator in Object(headers)) pairs = [...(headers as Iterable<Header>)]
  else pairs = Object.entries(headers ?? {})
  return pairs.filter(([name]) => !XID_SPELLINGS.includes(name.toLowerCase()) && name !== WORK_HEADER)
}

function withXid(headers: unknown, xid: string): Header[] {
  const given = withoutXid(headers)
  const trace = Object.entries(traceHeaders()).filter(([name]) =>
    given.every(([other]) => other.toLowerCase() !== name)
  )
  return [...given, ...trace, ...Object.entries(callHeaders(xid))]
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
function observe(handler: object, attempts: Attempts | undefined): object {
  const inContext = AsyncLocalStorage.snapshot()
  return new Proxy(handler, {
    get(target, key) {
      const member = Reflect.get(target, key)
      if (typeof member !== 'function') return member
      return (...args: unknown[]) => {
        try {
          return inContext(() => member.apply(target, args))
        } finally {
          const at = RESULT_AT.get(key)
          const result = at === undefined ? undefined : (args[at] as number | Error)
          const isInterim = typeof result === 'number' && result < 200 && result !== 101
          if (result !== undefined && !isInterim) attempts?.end(result)
          if (LAST.includes(key)) attempts?.close()
        }
      }
    }
  })
}
