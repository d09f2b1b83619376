// The headers that carry a transaction to another service.
import { context, propagation } from '@opentelemetry/api'
import { XID_HEADERS } from '../common/xid.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'

/** Every name that a callee may take for an XID, in lower case. CGI and WSGI servers do not tell `-` from `_`. */
export const XID_SPELLINGS: readonly string[] = ['tx_xid', 'seata-xid', 'tx-xid', 'seata_xid']

/**
 * In a request from a transaction to an origin outside `propagateTo`, unless the app sends an XID itself. A service of
 * ours that would have joined refuses such a request. The value is constant, because the XID must stay secret.
 */
export const WITHHELD_HEADER = 'seata-withheld'
/** In requests and answers: see transactions/writers.ts. */
export const WRITERS_HEADER = 'seata-writers'

/** In an answer after which the transaction must not commit. The value is `true`, or says why. */
export const ROLLBACK_ONLY_HEADER = 'seata-rollback-only'
/** In the answer of a participant that has left work. The coordinator cannot tell which call a branch belongs to. */
export const HAS_WORKED_HEADER = 'seata-has-worked'
/** In an answer that has certainly left no work. A call with neither of these two headers may have left some. */
export const NO_WORK_HEADER = 'seata-no-work'
/**
 * In a request, this header says that the caller reads it in the answer. There it names the branches
 * that the request has left: see transactions/foreign-branches.ts.
 */
export const BRANCHES_HEADER = 'seata-branches'
/** In the answer of a participant with `hasOutsideWrite`. */
export const OUTSIDE_WRITE_HEADER = 'seata-outside-write'

/**
 * In a request, this header asks for a work report. In the answer, it holds the report: see
 * tc-core/wire/work-report.ts.
 */
export const WORK_HEADER = 'seata-work'
/** Accompanies the report of a failure: which service has refused, and with which code. */
export const REASON_HEADER = 'seata-reason'
/** The client removes these headers from an answer, because the app may relay the answer to an outside caller. */
export const REPORT_HEADERS: readonly string[] = [
  WORK_HEADER,
  REASON_HEADER,
  NO_WORK_HEADER,
  WRITERS_HEADER,
  BRANCHES_HEADER,
  OUTSIDE_WRITE_HEADER
]

/**
 * The headers for a call whose answer the client reads. The request for a report has the XID as its value, which an
 * outside caller of a proxy cannot know.
 */
export function callHeaders(transaction: ManagedTransaction): Record<string, string> {
  return { ...joinHeaders(transaction), [WORK_HEADER]: transaction.xid, [BRANCHES_HEADER]: 'true' }
}

/** What a callee needs to join. */
export function joinHeaders({ xid, writers }: ManagedTransaction): Record<string, string> {
  const names = writers.forCall
  return { ...xidHeaders(xid), ...(names && { [WRITERS_HEADER]: names }) }
}

export function isXidHeader(name: string): boolean {
  return XID_SPELLINGS.includes(name.toLowerCase())
}

/** The values of the XID headers among these. */
export function xidsIn(headers: Iterable<readonly [name: string, value: unknown]>): unknown[] {
  return [...headers].flatMap(([name, value]) => (isXidHeader(name) ? value : []))
}

/** Whether a header belongs to a call in a transaction, and so must not reach an origin that gets no XID. */
export function isCallHeader(name: string): boolean {
  return isXidHeader(name) || [WORK_HEADER, WRITERS_HEADER, BRANCHES_HEADER].includes(name)
}

export function xidHeaders(xid: string): Record<string, string> {
  return Object.fromEntries(XID_HEADERS.map((name) => [name, xid]))
}

/** Empty unless the program has set up OpenTelemetry. */
export function traceHeaders(): Record<string, string> {
  const headers = {}
  propagation.inject(context.active(), headers)
  return headers
}

/** @param headers an object with names in lower case, or a flat array of alternating names and values */
export function headerIn(headers: object, name: string): unknown {
  if (!Array.isArray(headers)) return Reflect.get(headers, name)
  const at = indexOf(headers, name)
  return at < 0 ? undefined : headers[at + 1]
}

/** @param headers see `headerIn` */
export function removeReport(headers: object): void {
  for (const name of REPORT_HEADERS) {
    if (!Array.isArray(headers)) Reflect.deleteProperty(headers, name)
    else if (indexOf(headers, name) >= 0) headers.splice(indexOf(headers, name), 2)
  }
}

function indexOf(headers: readonly (string | Buffer)[], name: string): number {
  return headers.findIndex((one, i) => i % 2 === 0 && one.length === name.length && String(one).toLowerCase() === name)
}
