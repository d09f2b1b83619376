// Adds the trace to transactions whose client has sent none: then its id follows from the XID.
import { traceIdOf } from '../../tc-core/telemetry/trace-context.ts'
import type { Tracing } from '../../tc-core/telemetry/tracing.ts'
import { isTraced } from '../../tc-core/wire/xid.ts'
import type { Operations } from './operations.ts'

export function withTraces(operations: Operations, tracing: Pick<Tracing, 'exports' | 'keeps'>): Operations {
  if (!tracing.exports) return operations
  const transaction: Operations['transaction'] = async (name) => {
    const found = await operations.transaction(name)
    if (found?.trace !== '' || found.server !== undefined) return found
    const { xid, status } = found
    const isKept =
      status.includes('Rollback') &&
      (tracing.keeps('rollback') || (status.startsWith('Timeout') && tracing.keeps('timeout')))
    return isTraced(xid) || isKept ? { ...found, trace: traceIdOf(xid) } : found
  }
  return { ...operations, transaction }
}
