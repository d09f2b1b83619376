// Requests of undici that have passed none of our interceptors, because they have a dispatcher of their own.
import util from 'node:util'
import type { UndiciRequest } from '../../../tc-core/base/undici-request.ts'
import { SeataError } from '../common/errors.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'
import { xidHeaders } from './headers.ts'

/** Services of ours refuse a request with this XID, and no other service can register a branch with it. */
const NO_XID = 'the-dispatcher-lacks-seata.interceptor'
const CALLBACK_SOURCES: readonly string[] = ['node:events', 'node:internal/timers']
/** The most frames that Node.js gives. */
const MAX_FRAMES = 200

/**
 * Whether the async context is that of the code that has issued the request which undici is creating now. Undici
 * starts queued requests, retries and redirects from its own listeners and timers, whose context may be any earlier
 * caller's.
 */
export function isIssuersContext(): boolean {
  const frames = util.getCallSites(MAX_FRAMES)
  const publisher = frames[frames.findIndex(({ scriptName }) => scriptName === 'node:diagnostics_channel') + 1]!
  // In a bundle, this is the whole program, all of whose listeners then count as those of undici.
  const undici = publisher.scriptName.replace(/core[\\/]request\.js$/, '')
  for (const [i, { scriptName, functionName }] of frames.entries()) {
    if (functionName.includes('onDrain')) return false
    if (CALLBACK_SOURCES.includes(scriptName) && frames[i - 1]!.scriptName.startsWith(undici)) return false
  }
  return true
}

/** Undici has no public way to stop the request, so it gets an XID with which the callee cannot work. */
export function refuseOwnDispatcher(request: UndiciRequest, transaction: ManagedTransaction): SeataError {
  for (const [name, value] of Object.entries(xidHeaders(NO_XID))) request.addHeader(name, value)
  const text = `a call to ${request.origin} has its own dispatcher, and so would not be a part of the transaction: compose that dispatcher with seata.interceptor`
  const error = new SeataError('SEATA_CALL_FAILED', text, { xid: transaction.xid })
  transaction.markFailed(error)
  return error
}
