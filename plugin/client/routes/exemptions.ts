// The requests for which a transactional route begins no transaction: other methods, upgrades and CORS preflights.
import { METHODS } from 'node:http'
import type { FastifyRequest } from 'fastify'
import { invalidOption } from '../common/errors.ts'
import { READ_METHODS } from '../outgoing/plan.ts'
import type { Propagation } from '../transactions/transaction.ts'

export interface MethodOptions {
  /** Only requests with these HTTP methods begin a transaction. Default: all methods of the route. */
  readonly methods?: readonly string[] | undefined
}

const NEVER_JOIN: readonly unknown[] = ['requiresNew', 'notSupported', 'never']

/** A misspelled method would silently run without a transaction. */
export function checkMethods(methods: MethodOptions['methods']): void {
  if (methods === undefined) return
  if (!Array.isArray(methods) || methods.length === 0 || !methods.every((method) => METHODS.includes(method)))
    throw invalidOption('methods', "a list of HTTP methods in capitals, such as ['POST', 'PUT', 'PATCH', 'DELETE']")
}

/** The propagation that replaces the route's own for this request. Undefined if the request is not exempt. */
export function exemptionOf(
  request: FastifyRequest,
  { methods, propagation }: MethodOptions & { readonly propagation?: Propagation | undefined },
  isProxy: boolean
): 'supports' | 'notSupported' | undefined {
  const isListed = methods?.includes(request.method) ?? true
  // These two propagations begin nothing, and a header must not get a caller past their check.
  if (isListed && (propagation === 'mandatory' || propagation === 'never')) return undefined
  if (isPreflight(request) || isUpgrade(request, isProxy)) return 'notSupported'
  if (isListed) return undefined
  return NEVER_JOIN.includes(propagation) ? 'notSupported' : 'supports'
}

/** Whether the request would not join a transaction anyway, or only reads. */
export function runsAlone(
  { method }: FastifyRequest,
  { propagation }: { readonly propagation?: Propagation | undefined },
  exemption: ReturnType<typeof exemptionOf>
): boolean {
  return exemption ? exemption === 'notSupported' || READ_METHODS.includes(method) : NEVER_JOIN.includes(propagation)
}

/** For the error of an exempt request whose code has read `request.transaction`. */
export function explainExemption(error: unknown): void {
  if (!(error instanceof TypeError) || !error.message.includes('undefined')) return
  const advice =
    'Preflights, upgrades and unlisted methods begin no transaction: check whether request.transaction is undefined'
  Reflect.set(error, 'message', `${error.message}. ${advice}`)
}

function isPreflight({ method, headers }: FastifyRequest): boolean {
  return method === 'OPTIONS' && headers['access-control-request-method'] !== undefined
}

/**
 * The Upgrade header alone is only an offer, and Java's HTTP client offers h2c with ordinary requests. Node.js ignores
 * an offer unless a plugin listens for upgrades. A proxy then forwards none of these requests, but other handlers still
 * run.
 */
function isUpgrade({ raw, method, server }: FastifyRequest, isProxy: boolean): boolean {
  const { upgrade } = raw.headers
  if (upgrade === undefined) return false
  // An injected request lacks the flag.
  const isTaken = (raw as { upgrade?: boolean }).upgrade ?? server.server.listenerCount('upgrade') > 0
  return isTaken && (isProxy || (method === 'GET' && upgrade !== 'h2c'))
}
