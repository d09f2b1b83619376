// A change of the cluster log with a time limit. If the store fails, it must not be written later, when whoever asked for it may have given up.

import type { Clock } from '../../base/runtime.ts'
import { withDeadline } from '../../base/timing.ts'
import { notNow, type Refused } from './refused.ts'

/** Shorter than the time limit of the operator's command (ms). */
const LIMIT_MS = 3_000

/**
 * @param change must not write anything once `expired` returns true
 * @param what was asked for, for people
 */
export function changeInTime<Answer>(
  clock: Clock,
  what: string,
  change: (expired: () => boolean) => Promise<Answer>
): Promise<Answer | Refused> {
  let hasExpired = false
  const changed = change(() => hasExpired)
  return withDeadline(clock, LIMIT_MS, changed, () => {
    hasExpired = true
    return notNow(`the store does not answer, so it is unknown whether ${what}: repeat the command`)
  })
}
