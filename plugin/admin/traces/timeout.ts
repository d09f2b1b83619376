// Says what a transaction was waiting for until its timeout. Registrations do not tell that, because a service with a
// branch has often finished. A call that was still open is not blamed if something else has used up the time.
import { beforeTimeout } from '../../../tc-core/operator/actions.ts'
import { isDecisionObserved } from '../../../tc-core/operator/duration.ts'
import { BEGIN } from '../../../tc-core/telemetry/span-names.ts'
import { COORDINATOR, OPEN_CALL, totalOf } from '../../../tc-core/wire/work-report.ts'
import type { Period } from './critical-path.ts'
import type { Trace } from './gather.ts'
import { reportOf } from './phase-one.ts'
import { type Code, listOf, msText, sentence } from './sentences.ts'
import type { SpanNode } from './tree.ts'
import type { Cause, Kind } from './views.ts'

/** With these sentences, the application is not blamed for the timeout. */
const BY_US: readonly Code[] = ['mostlyOurs', 'stalled', 'afterOutage']
const OURS: readonly Kind[] = ['gateway', 'coordinator', 'store', 'leader']

/** @param ms the time from the begin until the rollback */
export function timeoutOf(trace: Trace, nodes: readonly SpanNode[], path: readonly Period[], ms: number): Cause {
  const { application } = trace.head
  const report = reportOf(trace, nodes)
  const open = report.flatMap(({ service, action, ms }) =>
    ms === 0 && !action && service.startsWith(OPEN_CALL) ? service.slice(OPEN_CALL.length) : []
  )
  // The rollback may have begun much later, for example after a restart.
  const allowed = Math.min(ms, trace.record?.timeout || ms)
  const say = (last: Code, values: Record<string, string> = {}) =>
    sentence(BY_US.includes(last) ? 'timeoutOurs' : 'timeout', {
      application,
      total: msText(allowed),
      last,
      others: listOf(open),
      ...values
    })

  const ours = ourTime(path, nodes[0]!.start + allowed)
  if (ours > allowed / 2) return say('mostlyOurs', { part: msText(ours) })
  // An earlier leader has decided the timeout. Whether an outage of the coordinator came before that was lost with that
  // leader, so the application cannot be blamed.
  if (report.length === 0 && trace.record && !isDecisionObserved(trace.record))
    return sentence('detailsLost', { first: 'timedOut' })
  const { running, unreported, afterOutage } = trace.record ? beforeTimeout(trace.record, report) : {}
  if (afterOutage) return say('afterOutage')
  if (running) return say('running', { others: listOf(running) })
  if (open.length === 0) return unreported ? say('unreportedEnd', { others: listOf(unreported) }) : say('called')
  for (const [service, parts] of Map.groupBy(report, (part) => part.service))
    if (totalOf(parts) > allowed / 2 && !open.includes(service))
      return say('awaitedLate', { service, part: msText(totalOf(parts)) })
  if (open.every((name) => name === COORDINATOR)) return say('stalled')
  // A service that has not answered has sent no report, so only spans tell whether it was waiting for the coordinator.
  return say(nodes.some(({ name }) => name === BEGIN) ? 'awaited' : 'awaitedOrOurs')
}

function ourTime(path: readonly Period[], until: number): number {
  return path
    .filter(({ kind, from }) => OURS.includes(kind) && from < until)
    .reduce((sum, { from, to }) => sum + Math.min(to, until) - from, 0)
}
