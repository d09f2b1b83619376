// Counts ended transactions for the alerts: timeouts and lock conflicts by application, and all rollbacks by name.

import { LOCK_TIMEOUTS } from '../wire/own-client.ts'
import { Attempts } from './attempts.ts'

/** The reasons of rollbacks whose cause the coordinator has seen itself. */
export const OWN_REASONS = { timeouts: 'they timed out', 'lock-conflicts': 'a row was locked' } as const
const MAX_NAME = 200

/** Whether a client's reason says that the database did not get a lock. In XA, the coordinator sees no locks itself. */
export const isDatabaseLock = (reason: string): boolean => LOCK_TIMEOUTS.some((code) => reason.includes(String(code)))

interface Rollback {
  readonly xid: string
  readonly cause: keyof typeof OWN_REASONS | undefined
  readonly row?: string | undefined
  readonly reason?: string | undefined
}

export class EndedAttempts extends Attempts {
  /** Each subject has the application and the name, in a line each. */
  readonly byName = new Attempts()
  /** Caches the last subject, because the next transaction usually has the same name. */
  #last = { application: '', name: '', subject: '\n' }

  ended(application: string, name: string, rollback?: Rollback): void {
    if (this.#last.name !== name || this.#last.application !== application)
      this.#last = { application, name, subject: `${application.slice(0, MAX_NAME)}\n${name.slice(0, MAX_NAME)}` }
    if (!rollback) {
      this.count(application)
      return this.byName.count(this.#last.subject)
    }
    const { xid, cause, reason = '' } = rollback
    const lock = cause ? rollback.row : isDatabaseLock(reason) && reason
    this.count(application, lock ? 'lock-conflicts' : cause, lock ? `${xid} (${lock})` : xid)
    this.byName.count(this.#last.subject, 'rollbacks', cause ? OWN_REASONS[cause] : reason)
  }
}
