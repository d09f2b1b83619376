// The lock query of a local transaction (Seata's @GlobalLock) with several upstreams. It has no XID, and any upstream
// may have locked the rows: all are asked, and a row is free if all say so.
import { Reader } from '../../tc-core/base/bytes.ts'
import type { MessageOf } from '../../tc-core/base/schema.ts'
import type { LinkRequest, Refusal } from '../../tc-core/link/contract.ts'
import { GlobalLockQuery, type GlobalLockQueryResult, readBody } from '../../tc-core/wire/messages/index.ts'
import { typeOf, xidOf } from '../java/requests.ts'

export function isLocalLockQuery(request: LinkRequest): boolean {
  return typeOf(request) === GlobalLockQuery.code && xidOf(request) === ''
}

/** @param send sends a request to the upstream of a fragment */
export function askEverywhere(
  query: LinkRequest,
  fragments: readonly number[],
  send: (request: LinkRequest) => void
): void {
  query.keep()
  const { client, dialect, codec, bytes, start, end, proposed, idempotencyKey, isRetry, waited } = query
  const same = { client, dialect, codec, bytes, start, end, proposed, idempotencyKey, isRetry, waited }
  let left = fragments.length
  let hasEnded = false
  const answer = (body: Buffer) => {
    left--
    const { lockable } = readBody(new Reader(body), dialect) as MessageOf<typeof GlobalLockQueryResult>
    if (hasEnded || (lockable && left > 0)) return
    hasEnded = true
    query.answer(body)
  }
  const refuse = (reason: Refusal) => {
    if (hasEnded) return
    hasEnded = true
    query.refuse(reason)
  }
  for (const fragment of fragments) send({ ...same, fragment, keep() {}, answer, refuse })
}
