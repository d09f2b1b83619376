// Keeps the trace of a transaction up to date.
import { tracePath } from '../model/traces.js'
import { useData } from '../server/live.js'

/** @import { TraceView } from '../../../admin/traces/views.ts' */

/** @param {string} xid */
export function useTrace(xid) {
  const live = /** @type {import('../server/live.js').Live<TraceView>} */ (useData(tracePath(xid)))
  // The transaction has ended without a record, so the trace that was read before is outdated.
  const isOutdated = live.error?.code === 404 && ['open', 'stuck'].includes(live.data?.state ?? '')
  return isOutdated ? { ...live, data: null } : live
}
