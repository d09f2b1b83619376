// Refuses new transactions: while too many requests wait, or because of a configured rate.

import type { Limits } from '../../tc-core/base/limits.ts'
import { type Logger, RateLimited } from '../../tc-core/base/logger.ts'
import type { Admission, Overload } from './admission.ts'
import type { ClientSession } from './client-session.ts'
import { FairShare, SCARCE_MS } from './fair-share.ts'
import type { Listener } from './listener.ts'
import type { GatewayMetrics } from './metrics.ts'

interface Options {
  readonly limits: Limits
  readonly admission?: Admission | null
  readonly logger: Logger
}

export class OverloadGuard {
  readonly #listener: Listener
  readonly #options: Options
  readonly #metrics: GatewayMetrics
  readonly #share: FairShare
  readonly #logLimit = new RateLimited()
  /**
   * Slots are divided among the applications until this time (ms). Otherwise the application that sends most would get
   * all slots that become free.
   */
  #scarceUntil = 0

  constructor(listener: Listener, options: Options, metrics: GatewayMetrics) {
    this.#listener = listener
    this.#options = options
    this.#metrics = metrics
    this.#share = new FairShare(listener.sessions, options.limits.maxWaiting)
  }

  /** Returns the error if this client should not begin another transaction now, and counts it. Null: it may begin. */
  refuseBegin(session: ClientSession): Overload | null {
    // The rate comes last, so that it counts only transactions that begin.
    const reason = this.#overload(session) ?? this.#options.admission?.refuseBegin(session) ?? null
    if (reason) this.#metrics.beginRefused(reason[0])
    return reason
  }

  #overload(session: ClientSession): Overload | null {
    const waiting = this.#listener.waiting + this.#listener.readAhead.requests
    const max = this.#options.limits.maxWaiting
    const now = session.receivedAt
    const isScarce = waiting >= max || now < this.#scarceUntil
    if (!isScarce || this.#share.take(session, now)) return null
    this.#scarceUntil = now + SCARCE_MS
    const reason: Overload = ['SEATA_OVERLOADED', waiting]
    this.#logLimit.pass(now, (held) =>
      this.#options.logger.warn(
        { code: reason[0], waiting, held, advice: 'maxWaiting is reached. Check the store, or add capacity.' },
        'overload: new transactions are refused'
      )
    )
    return reason
  }
}
