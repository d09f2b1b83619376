// How a request waits while its fragment has no leader or no store. Each request has one of these policies.
import { DECISION_MS } from '../../tc-core/link/failover-times.ts'

export interface WaitPolicy {
  /** How long after its arrival the request may wait (ms). Default: the option `outageWait`. */
  readonly patience?: number
  /**
   * The request ends a transaction, so it also waits during a long outage, and is never evicted by other requests. If
   * its client is sent away, it gets no answer, which makes the client repeat it at another gateway.
   */
  readonly persists: boolean
  /** The share of the capacity for parked requests that such requests may use. */
  readonly room: number
}

export const ORDINARY: WaitPolicy = { persists: false, room: 1 }
/** A commit, a rollback, or the outcome of a saga. */
export const DECISION: WaitPolicy = { patience: DECISION_MS, persists: true, room: 1 }
/** A begin under load control. It may have waited long for its turn when its leader is lost. */
export const QUEUED_BEGIN: WaitPolicy = { patience: DECISION_MS, persists: false, room: 1 }
/**
 * A rollback whose client is gone, or was told that it has failed. It leaves capacity for clients that still wait. If
 * the gateway gives it up, the transaction is still rolled back at its timeout.
 */
export const UNATTENDED: WaitPolicy = { patience: 3_600_000, persists: true, room: 0.5 }
