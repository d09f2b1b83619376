// Why a node refuses a command of an operator, and the time limit after which it does.

import type { Clock } from '../../base/runtime.ts'
import { withDeadline } from '../../base/timing.ts'

export interface Refused {
  /** `unknown`: there is no such node. `invalid`: it can never be done. */
  readonly refused: 'unknown' | 'invalid' | 'not now'
  /** For people. */
  readonly reason: string
}

export function notNow(reason: string): Refused {
  return { refused: 'not now', reason }
}

/** This node does not know enough about the cluster, or is no longer part of it. */
export const NOT_A_MEMBER = notNow(
  'the node that was asked is not a member of the cluster, or has not joined it yet: ask another'
)

/** Shorter than the time limit of the operator's command (ms). */
const LIMIT_MS = 3_000

/**
 * A change of the cluster log with a time limit. If the store fails, it must not be written later, when whoever asked for it may have given up.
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
