// The headers that carry a transaction to another service.
import { context, propagation } from '@opentelemetry/api'
import { XID_HEADERS } from '../common/xid.ts'

/** Every name that a callee may take for an XID, in lower case. CGI and WSGI servers do not tell `-` from `_`. */
export const XID_SPELLINGS: readonly string[] = ['tx_xid', 'seata-xid', 'tx-xid', 'seata_xid']

/** In the answer of a participant whose branches must not be committed. */
export const ROLLBACK_ONLY_HEADER = 'seata-rollback-only'
/** In the answer of a participant that has changed data. The coordinator cannot tell which call a branch belongs to. */
export const HAS_WORKED_HEADER = 'seata-has-worked'

export function xidHeaders(xid: string): Record<string, string> {
  return Object.fromEntries(XID_HEADERS.map((name) => [name, xid]))
}

/** Empty unless the program has set up OpenTelemetry. */
export function traceHeaders(): Record<string, string> {
  const headers = {}
  propagation.inject(context.active(), headers)
  return headers
}
