// Logs transactions whose phase two does not come to an end: once a minute, as long as there are some, in the process
// that leads them.
import type { Logger } from '../../tc-core/base/logger.ts'
import { every, systemRuntime } from '../../tc-core/base/runtime.ts'
import type { FragmentOverview, TransactionSummary } from '../../tc-core/operator/operator.ts'

const PERIOD_MS = 60_000
/** The most XIDs that a log line names. */
const MAX_NAMED = 10

/** Logs stuck transactions each minute, until the returned function is called. */
export function logStuck(
  overviews: () => readonly Pick<FragmentOverview, 'retrying'>[],
  logger: Logger,
  runtime = systemRuntime
): () => void {
  return every(runtime, PERIOD_MS, () => {
    const stuck = overviews().flatMap(({ retrying }) => retrying)
    if (stuck.length > 0) logger.warn(...lineOf(stuck.sort((a, b) => a.begun - b.begun)))
  })
}

function lineOf(stuck: readonly TransactionSummary[]): [object, string] {
  const { xid, status, application, name, attempts, trouble, begun } = stuck[0]!
  const xids = stuck.slice(0, MAX_NAMED).map(({ xid }) => xid)
  const count = stuck.length === 1 ? '1 transaction is' : `${stuck.length} transactions are`
  const text = `${count} in phase two for long; the oldest is ${xid}: ${trouble}`
  return [{ xids, status, application, name, attempts, begun: new Date(begun).toISOString() }, text]
}
