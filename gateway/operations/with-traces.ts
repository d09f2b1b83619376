// Adds the trace to transactions whose client has sent none: then its id follows from the XID.

import { traceIdOf } from '../../tc-core/base/trace-context.ts'
import type { TransactionDetail } from '../../tc-core/operator/operator.ts'
import type { Tracing } from '../../tc-core/telemetry/tracing.ts'
import { isTraced } from '../../tc-core/wire/xid.ts'

export function withTrace(found: TransactionDetail, tracing: Pick<Tracing, 'exports' | 'keeps'>): TransactionDetail {
  if (!tracing.exports || found.trace !== '' || found.server !== undefined) return found
  const { xid, status } = found
  const isKept =
    status.includes('Rollback') &&
    (tracing.keeps('rollback') || (status.startsWith('Timeout') && tracing.keeps('timeout')))
  return isTraced(xid) || isKept ? { ...found, trace: traceIdOf(xid) } : found
}
