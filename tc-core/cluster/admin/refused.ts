// Why a node refuses a command of an operator, and the time limit after which it does.

import type { Clock } from '../../base/runtime.ts'
import { withDeadline } from '../../base/timing.ts'

export interface Refused {
  /** `unknown`: there is no such node. `invalid`: the command can never succeed. */
  readonly refused: 'unknown' | 'invalid' | 'not now'
  /** The explanation that the operator sees. */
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
 * Changes the cluster log within a time limit. If the store fails, the change must not be written later, when the
 * operator may have given up.
 * @param change must not write anything once `expired` returns true
 * @param what describes the change in the refusal, as in "the settings have changed"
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
