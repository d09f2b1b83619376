// For how long the store has not answered this process, judged by all its calls. Even an idle process calls the store every second or two.
import { NO_WRITES } from '../../base/no-writes.ts'
import { OUTAGE_MS } from '../../link/failover-times.ts'

/** Appends that have failed for this long are an outage, and one that is not retried for as long was given up (ms). */
const NO_WRITES_MS = 2_000

export class StoreAnswers {
  /** `since`: none has succeeded from then on. `at`: the last one has ended. */
  readonly #appends = { pending: 0, since: 0, at: 0, failure: '' }
  #answeredAt = 0
  #pending = 0
  /** When the first call was made after the last answer (ms); 0: all calls have been answered. */
  #silentSince = 0
  /** The last failure since then; empty if there is none. */
  failure = ''

  /** All times are those of one steady clock (ms). */
  called(now: number, isAppend = false): void {
    const appends = this.#appends
    if (isAppend && !this.#isAppending(now)) appends.since = now
    if (isAppend) appends.pending++
    this.#pending++
    this.#silentSince ||= now
  }

  answered(now: number): void {
    this.#answeredAt = now
    this.#pending--
    this.#silentSince = this.#pending > 0 ? now : 0
    this.failure = ''
  }

  failed(reason: string): void {
    this.#pending--
    this.failure = reason
  }

  /** @param failure empty if it has succeeded */
  appendEnded(now: number, failure: string): void {
    const appends = this.#appends
    appends.pending--
    appends.at = now
    appends.failure = failure
    if (failure === '') appends.since = now
  }

  #isAppending(now: number): boolean {
    const { pending, at, failure } = this.#appends
    return pending > 0 || (failure !== '' && now - at < NO_WRITES_MS)
  }

  /** Set while the store answers other calls, but confirms no append. */
  writeTrouble(now: number): string | null {
    const { since, failure } = this.#appends
    if (!this.#isAppending(now) || now - since < NO_WRITES_MS || this.#answeredAt - since < NO_WRITES_MS / 2)
      return null
    return failure.startsWith(NO_WRITES) ? failure : `${NO_WRITES}: ${failure || 'no answer'}`
  }

  /** Why the store has been of no use for some seconds; null if it works. */
  trouble(now: number): string | null {
    return this.silence(now) >= OUTAGE_MS ? this.failure || 'no answer' : this.writeTrouble(now)
  }

  silence(now: number): number {
    return this.#silentSince === 0 ? 0 : now - this.#silentSince
  }
}
