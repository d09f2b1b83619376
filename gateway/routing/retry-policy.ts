// Decides what happens to a request that its upstream has not answered.

import type { Refusal } from '../../tc-core/link/contract.ts'
import { PARK_MS } from '../../tc-core/link/failover-times.ts'
import type { Pending } from '../clients/pending.ts'
import { endsTransaction } from '../clients/treatment.ts'
import { QUEUED_BEGIN } from '../clients/wait-policy.ts'

/** A client that ends a transaction does not wait longer for the answer (ms). */
const END_MS = 60_000

/**
 * `route`: find its fragment again. `propose`: send the begin again with another XID. `wait`: until the fragment has a
 * leader. `give-up`: it has waited too long.
 */
type NextStep = 'route' | 'propose' | 'wait' | 'give-up'

/** Chooses the next step. Also notes in the request whether it may have been executed, and since when it waits. */
export function afterRefusal(pending: Pending, reason: Exclude<Refusal, 'uncertain'>, now: number): NextStep {
  if (reason === 'moved') pending.waitingSince = now
  if (reason === 'moved' || reason === 'xid-taken') {
    pending.isRetry = false
    return reason === 'moved' ? 'route' : 'propose'
  }
  if (reason === 'lost') {
    pending.isRetry = true
    // The time that the lost leader spent does not count: it was waiting for RMs, and its successor goes on with that.
    if (endsTransaction(pending.type) && now - pending.arrivedAt < END_MS) pending.waitingSince += now - pending.sentAt
  }
  return now >= deadlineOf(pending) ? 'give-up' : 'wait'
}

/** Until when a request waits for a leader and its store (ms). One that has made progress outlasts another election. */
export function deadlineOf({ arrivedAt, waitingSince, patience }: Pending): number {
  return Math.max(waitingSince + Math.min(PARK_MS, patience), arrivedAt + patience)
}

/**
 * The value for `LinkRequest.waited`: how much of the time that a leader would allow the request is already used up
 * (ms).
 */
export function waitedOf(pending: Pending): number {
  const { sentAt, arrivedAt, policy } = pending
  if (policy === QUEUED_BEGIN) return Math.min(pending.patience, sentAt - arrivedAt)
  return Math.max(0, Math.min(PARK_MS, sentAt + PARK_MS - deadlineOf(pending)))
}
