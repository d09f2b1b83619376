// Adds to a search what gateways remember of transactions at Java servers, which have neither a history nor labels.
import type { Operations } from '../../../gateway/operations/operations.ts'
import { withFound } from '../../../gateway/operations/search.ts'
import { findAtJava } from '../../../gateway/operations/with-java.ts'
import type { ServerCounts } from '../../../gateway/tracing/server-counts.ts'
import { stageOf, type TransactionDetail, type TransactionSummary } from '../../../tc-core/operator/operator.ts'
import type { TraceHead } from '../../../tc-core/telemetry/trace-head.ts'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { type Gather, inSlices } from './gather.ts'
import { openTrace } from './recorded.ts'

export function withJavaTraces(
  list: Operations['transactions'],
  gather: Gather,
  counts: ServerCounts
): Operations['transactions'] {
  return async (filter, paging) => {
    if (filter.search === undefined) return list(filter, paging)
    const [own, { traces, unavailable }] = await Promise.all([list(filter, paging), gather({ since: 0 })])
    const now = Date.now()
    const found = new Map<string, TransactionSummary>()
    const search = (detail: TransactionDetail) => {
      if (paging.ended && detail.stage !== 'ended') return
      for (const hit of findAtJava([detail], filter, now)) found.set(hit.xid, hit)
    }
    await inSlices(traces, ({ head }) => head.isJava && !head.isRefused && search(detailOf(head)))
    await inSlices(counts.open, (begun) => {
      const { group, timeout, called, since } = begun
      if (called || now > since + timeout) return
      search({ ...detailOf({ ...openTrace(begun, undefined, now).head, status: 'Begin' }), group, timeout })
    })
    const reasons = [...(own.reasons ?? []), ...unavailable.map((name) => `no traces came from ${name}`)]
    return { ...withFound(own, [...found.values()], paging), ...(reasons.length > 0 && { reasons }) }
  }
}

/** Spans do not show whether a transaction is still open, so one without a decision has no known status. */
function detailOf({
  xid,
  name,
  application,
  status,
  start,
  ended,
  reason,
  labels,
  trace = ''
}: TraceHead): TransactionDetail {
  return {
    xid,
    name,
    application,
    trace,
    server: 'Java servers',
    status: status || 'UnKnown',
    stage: status === '' ? 'open' : stageOf(Reflect.get(GlobalStatus, status)),
    begun: Math.floor(start),
    ended: Math.floor(ended) || null,
    cause: reason ? { kind: 'requested', reason } : null,
    ...(labels && { labels }),
    ...NOT_IN_SPANS
  }
}

const NOT_IN_SPANS = {
  group: '',
  timeout: 0,
  branches: 0,
  attempts: 0,
  trouble: '',
  branchList: [],
  events: [],
  nextAttempt: null,
  missing: [],
  actions: []
}
