// The end of an orderly leadership: wait until nothing is in flight, then write a last record that names the next
// leader.

import type { Clock } from '../../base/runtime.ts'
import { withDeadline } from '../../base/timing.ts'
import { appendTransfer } from '../../replication/claim.ts'
import type { LogContext } from '../../replication/context.ts'
import type { TransferTarget } from '../common/replica-options.ts'
import type { Leader } from './leader.ts'

const POLL_MS = 1
/**
 * How long a transfer waits for answers of RMs (ms). The next leader repeats calls without an answer; all clients wait
 * during a transfer.
 */
const MAX_RM_WAIT_MS = 4

/** Waits until a draining leader has nothing in flight. Resolves with whether everything is in the log. */
export async function waitUntilDrained(
  leader: Leader,
  clock: Clock,
  until: number,
  isLeading: () => boolean
): Promise<boolean> {
  const callsUntil = Math.min(until, clock.steady() + MAX_RM_WAIT_MS)
  const isBusy = () => !leader.idle || (leader.pendingCalls > 0 && clock.steady() < callsUntil)
  while (isLeading() && isBusy() && clock.steady() < until) await clock.sleep(POLL_MS)
  return leader.idle
}

/** Writes the record that names the transfer target. False: another node took the lead, or the time is over. */
export function writeTransfer(log: LogContext, target: TransferTarget, clock: Clock, until: number): Promise<boolean> {
  return withDeadline(clock, until - clock.steady(), appendTransfer(log, target), () => false)
}
