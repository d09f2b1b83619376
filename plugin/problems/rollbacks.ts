// Decides whether the rollbacks of a transaction name are a problem. Each leader sees only a part of them, so this
// needs the findings of all leaders.
import { addReason, type Reasons } from '../../tc-core/telemetry/attempts.ts'
import { isDatabaseLock, OWN_REASONS } from '../../tc-core/telemetry/ended-attempts.ts'
import { type Finding, found, hidesOthers } from './finding.ts'
import type { Kind } from './kinds.ts'

/** Fewer rollbacks may be just one customer who keeps trying a declined card. */
export const MIN_ROLLBACKS = 20
const REFUSALS: readonly Kind[] = ['backlog', 'refusals', 'request-limit', 'limit-reached', 'upstream', 'no-nodes']
/** How a request that the coordinator has refused shows in a reason. Java services give none, or answer with a 5xx. */
const MAY_BE_REFUSAL = /^$|SEATA_(?!CALL_FAILED)|(?:HTTP|answered) 5\d\d/

/** A backlog that leaders report by its `branches` has refused nothing yet. */
export const isRefusal = ({ kind, values }: Finding): boolean => REFUSALS.includes(kind) && !values?.branches

export interface Rollbacks {
  count: number
  total: number
  readonly reasons: Reasons
}

export function foundRollbacks(application: string, name: string, sum: Rollbacks, countedAt: string): Finding {
  const { count, total, reasons } = sum
  const [reason, { times }] = [...reasons].reduce((a, b) => (b[1].times > a[1].times ? b : a))
  const values = { application, name, count, total, reason, times, atLeast: times, ...(countedAt && { countedAt }) }
  return found('rollbacks', `"${name}" of ${application}`, values)
}

/**
 * Adds up the rollback findings of each name, and keeps the sums that reach MIN_ROLLBACKS and that no other problem
 * explains. Findings of other kinds are passed on.
 * @param elsewhere findings that are reported elsewhere, and may explain rollbacks
 */
export function judgeRollbacks(findings: readonly Finding[], elsewhere: readonly Finding[] = []): Finding[] {
  const parts = findings.filter(({ kind, values }) => kind === 'rollbacks' && values)
  const sums = [...Map.groupBy(parts, ({ subject }) => subject).values()].flatMap((same) => {
    const sum: Rollbacks = { count: 0, total: 0, reasons: new Map() }
    for (const { values = {} } of same) {
      sum.count += Number(values.count)
      sum.total += Number(values.total)
      addReason(sum.reasons, String(values.reason), Number(values.atLeast))
    }
    const { application, name } = same[0]!.values!
    // Leaders at which the name rarely rolls back send nothing, so the sum names the processes whose counts it
    // includes.
    const places = new Set(same.map(({ values }) => values?.countedAt))
    const countedAt = places.has(undefined) && places.size > 1 ? 'some nodes' : [...places].sort().join(', ')
    return sum.count >= MIN_ROLLBACKS ? foundRollbacks(String(application), String(name), sum, countedAt) : []
  })
  return withoutExplained([...findings.filter(({ kind }) => kind !== 'rollbacks'), ...sums], elsewhere)
}

/** Leaves out the rollbacks whose cause another finding names. */
export function withoutExplained(findings: readonly Finding[], elsewhere: readonly Finding[] = []): Finding[] {
  const causes = [...findings, ...elsewhere]
  return findings.filter((one) => one.kind !== 'rollbacks' || !causes.some((other) => explains(other, one)))
}

function explains(other: Finding, { values = {} }: Finding): boolean {
  const { kind, subject } = other
  const reason = String(values.reason)
  if (kind === 'blocking') return reason === OWN_REASONS['lock-conflicts']
  if (kind !== 'timeouts' && kind !== 'lock-conflicts')
    return hidesOthers(other) || (isRefusal(other) && MAY_BE_REFUSAL.test(reason))
  const isSameCause = reason === OWN_REASONS[kind] || (kind === 'lock-conflicts' && isDatabaseLock(reason))
  return isSameCause && subject === `application ${values.application}`
}
