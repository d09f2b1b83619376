// Sends alerts to the configured receiver, one at a time, and retries each until it is accepted. No caller waits for
// the delivery.

import { randomUUID } from 'node:crypto'
import type { Logger } from '../../tc-core/base/logger.ts'
import { type Clock, systemRuntime } from '../../tc-core/base/runtime.ts'
import { backoff, pause } from '../../tc-core/base/timing.ts'
import type { Alert } from './alert.ts'
import { type Destination, deliver, type Outcome, unusedSecret } from './delivery.ts'
import { formatOf } from './formats.ts'

/** Pause before an alert is sent again (ms). It doubles each time. */
const MIN_PAUSE_MS = 500
const MAX_PAUSE_MS = 60_000
/** The longest pause that a receiver can ask for (ms), so that one wrong answer cannot silence all alerts for hours. */
const MAX_ASKED_MS = 600_000

export interface WebhookOptions extends Destination {
  readonly logger: Logger
  readonly clock?: Clock
}

export class Webhook {
  /** How often the receiver has to be reminded of open problems (ms). */
  readonly repeatMs: number
  readonly #options: WebhookOptions
  readonly #clock: Clock
  /** The undelivered alerts, by problem. Only the newest alert of a problem is kept, so the map is bounded. */
  readonly #waiting = new Map<string, Alert>()
  readonly #closing = new AbortController()
  #isSending = false
  #failures = 0
  /** The summary of the last attempt's outcome. */
  #summary = ''

  constructor(options: WebhookOptions) {
    this.#options = options
    this.#clock = options.clock ?? systemRuntime
    this.repeatMs = formatOf(options).repeatMs ?? Number.POSITIVE_INFINITY
    const warning = unusedSecret(options)
    if (warning) options.logger.warn({}, warning)
  }

  /** Queues an alert. Until it is delivered, a later alert about the same problem replaces it. */
  send(alert: Omit<Alert, 'id'>): void {
    this.#waiting.set(alert.problem, { id: randomUUID(), ...alert })
    if (!this.#isSending) void this.#sendAll()
  }

  async #sendAll(): Promise<void> {
    const { signal } = this.#closing
    this.#isSending = true
    while (this.#waiting.size > 0 && !signal.aborted) {
      const [problem, alert] = this.#waiting.entries().next().value!
      const outcome = await deliver(this.#options, alert, Date.now(), signal)
      if (this.#waiting.get(problem) === alert) {
        this.#waiting.delete(problem)
        // Move it to the end of the queue: the receiver may refuse only this alert.
        if (!outcome.isAccepted) this.#waiting.set(problem, alert)
      }
      if (signal.aborted) break
      this.#logOutcome(outcome)
      if (!outcome.isAccepted) await pause(this.#clock, this.#pauseAfter(outcome), signal)
    }
    this.#isSending = false
  }

  #pauseAfter({ retryAfterMs }: Outcome): number {
    return Math.max(backoff(this.#failures, MIN_PAUSE_MS, MAX_PAUSE_MS), Math.min(retryAfterMs, MAX_ASKED_MS))
  }

  /** Logs the first failure, each failure of another kind, and the end of the failures. */
  #logOutcome({ isAccepted, summary, text }: Outcome): void {
    const { logger } = this.#options
    if (isAccepted && this.#failures > 0)
      logger.info({ attempts: this.#failures + 1 }, 'the receiver of alerts accepts them again')
    if (!isAccepted && (this.#failures === 0 || summary !== this.#summary))
      logger.warn(
        { reason: text, format: formatOf(this.#options).name },
        'the receiver of alerts does not accept them: they are sent again until it does'
      )
    this.#summary = summary
    this.#failures = isAccepted ? 0 : this.#failures + 1
  }

  /** Drops the alerts that are not delivered yet. */
  close(): void {
    this.#closing.abort()
  }
}
