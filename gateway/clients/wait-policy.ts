// How a request waits while its fragment has no leader or no store. Each request has one of these policies.
import { DECISION_MS } from '../../tc-core/link/failover-times.ts'

export interface WaitPolicy {
  /** It may wait until this long after its arrival, or for PARK_MS without a leader if that ends later (ms). */
  readonly patience: number
  /**
   * Its client would not repeat it after a failure. So it also waits for the store, and during a long outage. If its
   * client is sent away, it gets no answer, which makes the client repeat it at another gateway.
   */
  readonly persists: boolean
  /** The part of the room for parked requests that it may use. */
  readonly room: number
}

export const ORDINARY: WaitPolicy = { patience: 0, persists: false, room: 1 }
/** A commit, a rollback, or the outcome of a saga. */
export const DECISION: WaitPolicy = { patience: DECISION_MS, persists: true, room: 1 }
/** A begin under load control. It may have waited long for its turn when its leader is lost. */
export const QUEUED_BEGIN: WaitPolicy = { patience: DECISION_MS, persists: false, room: 1 }
/**
 * A rollback whose client is gone, or was told that it has failed. It leaves room for clients that still wait. In the
 * end, the timeout of its transaction does its work.
 */
export const UNATTENDED: WaitPolicy = { patience: 3_600_000, persists: true, room: 0.5 }
