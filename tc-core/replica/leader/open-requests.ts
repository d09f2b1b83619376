// The requests that a leader has not answered yet, whether they wait for the log, for RMs or for other fragments, and
// their timeouts.

import { Bag } from '../../base/collections.ts'
import type { AnyMessage } from '../../base/schema.ts'
import type { Request } from '../../core/model/inputs.ts'
import type { Client, LinkRequest } from '../../link/contract.ts'
import { PARK_MS } from '../../link/failover-times.ts'

/** Minimum wait for a request that used up its time at the gateway (ms): enough for one healthy append. */
const MIN_TIMEOUT_MS = 50

/** A request as the core sees it, with the link that it came by. */
export class OpenRequest implements Request {
  readonly link: LinkRequest
  readonly message: AnyMessage
  /** Arrival (ms). */
  readonly since: number
  /** How long the request waits for a stalled log (ms). */
  readonly timeout: number
  place = 0

  constructor(link: LinkRequest, message: AnyMessage, since: number, patience: number) {
    this.link = link
    this.message = message
    this.since = since
    this.timeout = Math.max(MIN_TIMEOUT_MS, Math.min(PARK_MS, patience - link.waited))
  }

  get client(): Client {
    return this.link.client
  }

  get proposed(): string {
    return this.link.proposed
  }

  get idempotencyKey(): bigint {
    return this.link.idempotencyKey
  }

  get isRetry(): boolean {
    return this.link.isRetry
  }

  get isRemoteAction(): boolean {
    return this.link.isRemoteAction ?? false
  }

  get origin(): string {
    return this.link.origin ?? ''
  }
}

export class OpenRequests {
  readonly #all = new Bag<OpenRequest>()
  /** No request times out before this time (ms). */
  nextTimeoutAt = Number.POSITIVE_INFINITY

  /** @param patience how long the request may wait in total, at the gateway and here (ms) */
  add(link: LinkRequest, message: AnyMessage, since: number, patience = PARK_MS): OpenRequest {
    const request = new OpenRequest(link, message, since, patience)
    this.#all.add(request)
    this.nextTimeoutAt = Math.min(this.nextTimeoutAt, since + request.timeout)
    return request
  }

  /** Removes an answered request. False: it was answered before. */
  delete(request: OpenRequest): boolean {
    return this.#all.delete(request)
  }

  all(): OpenRequest[] {
    return this.#all.all()
  }

  /**
   * The requests whose timeout has passed while the log confirmed nothing. Also updates `nextTimeoutAt`.
   * @param waitingSince since when the oldest append waits for its confirmation (ms)
   */
  collectTimedOut(now: number, waitingSince: number): OpenRequest[] {
    // When nothing waits now, the log may stall from now on.
    const stalledSince = Math.min(waitingSince, now)
    const timedOut: OpenRequest[] = []
    this.nextTimeoutAt = Number.POSITIVE_INFINITY
    for (const request of this.#all.all()) {
      const until = Math.max(stalledSince, request.since) + request.timeout
      if (until <= now) timedOut.push(request)
      else this.nextTimeoutAt = Math.min(this.nextTimeoutAt, until)
    }
    return timedOut
  }
}
