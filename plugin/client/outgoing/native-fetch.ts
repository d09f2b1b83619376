// Adds the XID to calls of fetch in Bun and Deno. Their fetch is not undici's, so it passes no dispatcher.
import { OTHER_RUNTIME } from '../../../tc-core/base/node-version.ts'
import type { UndiciRequest } from '../../../tc-core/base/undici-request.ts'
import { SeataError } from '../common/errors.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'
import { checkWithheld } from './call.ts'
import type { Calls } from './calls.ts'
import { joinHeaders, ROLLBACK_ONLY_HEADER, WITHHELD_HEADER, XID_SPELLINGS, xidHeaders, xidsIn } from './headers.ts'
import { READ_METHODS } from './plan.ts'

const ON_BUN = 'use node:http or the global fetch, and import the client before code that keeps fetch'
export const UNSEEN_ON_DENO =
  'on Deno, a fetch that was kept before the client was imported sends no XID, so a rollback does not undo its work: import the client first, or send seata.headers()'
const watching = new Set<Calls>()

// Replaced at the import, because libraries keep the function that they find when they are loaded.
if (OTHER_RUNTIME)
  globalThis.fetch = new Proxy(fetch, { apply: (native, _self, [input, init]) => fetchWith(native, input, init) })

/** Adds the XID for this client, until the returned function is called. */
export function watchNativeFetch(calls: Calls): () => void {
  watching.add(calls)
  return () => void watching.delete(calls)
}

/** Does the work of `fetch` with the runtime's own function. */
export async function fetchWith(
  native: typeof fetch,
  input: string | URL | Request,
  init?: RequestInit
): Promise<Response> {
  const request = input instanceof Request ? input : undefined
  const url = URL.parse(request?.url ?? String(input))
  const inside = [...watching].filter(({ transactions }) => transactions.place().kind !== 'outside')
  const calls = inside.find(({ origins }) => origins.has(url?.origin ?? '')) ?? inside[0]
  if (!url || !calls) return native(input, init)
  const headers = new Headers(init?.headers ?? request?.headers)
  const method = init?.method ?? request?.method ?? 'GET'
  const plan = calls.plan({ method, isListed: calls.origins.has(url.origin), xids: xidsIn(headers), canWait: true })
  const sendWith = (added: Record<string, string>, removed: readonly string[]) => {
    for (const name of removed) headers.delete(name)
    for (const [name, value] of Object.entries(added)) headers.set(name, value)
    // A copy would lose the fields of a Request that is given as the options, because they are getters.
    return native(
      input,
      (init instanceof Request ? new Request(init, { headers }) : { ...init, headers }) as RequestInit
    )
  }
  if (plan.kind === 'untouched') return native(input, init)
  if (plan.kind === 'wait') return calls.transactions.admit(() => fetchWith(native, input, init))
  const { transaction } = plan
  if (plan.kind === 'refuse') throw transaction.refuseLateWork()
  if (plan.kind === 'withhold') {
    const response = await sendWith({ [WITHHELD_HEADER]: 'true' }, [])
    checkWithheld(transaction, url.origin, response.headers.get(ROLLBACK_ONLY_HEADER))
    return response
  }
  const call = calls.begin(transaction, url.origin)
  try {
    const response = await sendWith(joinHeaders(transaction), XID_SPELLINGS)
    call.checkAnswer(response.status, (name) => response.headers.get(name))
    call.end(response.status)
    return response
  } catch (error) {
    call.end(error as Error)
    throw error
  }
}

/**
 * Bun replaces the packages undici and node-fetch with its own, which bypass the global fetch. Such a call cannot be
 * stopped any more, but with the XID, the rollback undoes its work.
 */
export function refuseBypass(request: UndiciRequest, transaction: ManagedTransaction): void {
  const { xid } = transaction
  for (const [name, value] of Object.entries(xidHeaders(xid))) request.addHeader(name, value)
  if (READ_METHODS.includes(request.method)) return
  const message = `this call to ${request.origin} needs Node.js: on Bun, ${ON_BUN}`
  transaction.forbidCommit(new SeataError('SEATA_DEPENDENCY_UNSUPPORTED', message, { xid }))
}
