// The headers that carry a transaction to another service.
import { hasSubscribers } from 'node:diagnostics_channel'
import { context, propagation } from '@opentelemetry/api'
import { XID_HEADERS } from '../common/xid.ts'

/** Every name that a callee may take for an XID, in lower case. CGI and WSGI servers do not tell `-` from `_`. */
export const XID_SPELLINGS: readonly string[] = ['tx_xid', 'seata-xid', 'tx-xid', 'seata_xid']

export function xidHeaders(xid: string): Record<string, string> {
  return Object.fromEntries(XID_HEADERS.map((name) => [name, xid]))
}

/** Empty unless the program has set up OpenTelemetry. */
export function traceHeaders(): Record<string, string> {
  const headers = {}
  propagation.inject(context.active(), headers)
  return headers
}

/** An instrumentation of undici appends its own `traceparent`, and a callee ignores that header if it comes twice. */
export function traceHeadersForUndici(): Record<string, string> {
  return hasSubscribers('undici:request:create') ? {} : traceHeaders()
}
