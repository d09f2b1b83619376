// Tracks for how long the store has not answered this process, judged by all calls to it. Even an idle process calls
// the store every second or two.
import { NO_ANSWER, NO_WRITES, type StoreFailure } from '../../base/store-failure.ts'
import { OUTAGE_MS } from '../../link/failover-times.ts'

/**
 * Appends that have failed for this long are an outage. A failed append that is not retried for this long counts as
 * given up (ms).
 */
const NO_WRITES_MS = 2_000
/** This many replies that do not match their requests are no accident. The count is reset after `ms` without one. */
const WRONG_REPLIES = { count: 3, ms: 30_000 }

export class StoreAnswers {
  /** No append has succeeded after `since`. `at` is when the last append ended, and `failure` is its error, if any. */
  readonly #appends = { pending: 0, since: 0, at: 0, failure: null as StoreFailure | null }
  #answeredAt = 0
  #pending = 0
  /** When the first call was made after the last answer (ms); 0: all calls have been answered. */
  #silentSince = 0
  /** The last failure since the last answer. */
  #failure: StoreFailure | null = null
  #wrongReplies = { count: 0, at: 0, message: '' }

  /** A call to the store begins. All times in this class come from one steady clock (ms). */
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
    this.#failure = null
  }

  failed(now: number, failure: StoreFailure): void {
    this.#pending--
    this.#failure = failure
    if (failure.kind === 'replies')
      this.#wrongReplies = { count: this.#wrongRepliesAt(now) + 1, at: now, message: failure.message }
  }

  #wrongRepliesAt(now: number): number {
    return now - this.#wrongReplies.at < WRONG_REPLIES.ms ? this.#wrongReplies.count : 0
  }

  /** The message of the last mismatched reply, as long as such replies keep coming; otherwise null. */
  wrongReply(now: number): string | null {
    return this.#wrongRepliesAt(now) >= WRONG_REPLIES.count ? this.#wrongReplies.message : null
  }

  /** @param failure null if the append has succeeded */
  appendEnded(now: number, failure: StoreFailure | null): void {
    const appends = this.#appends
    appends.pending--
    appends.at = now
    appends.failure = failure
    if (failure === null) appends.since = now
  }

  #isAppending(now: number): boolean {
    const { pending, at, failure } = this.#appends
    return pending > 0 || (failure !== null && now - at < NO_WRITES_MS)
  }

  /** The failure to report if the store answers other calls, but confirms no append; otherwise null. */
  writeTrouble(now: number): StoreFailure | null {
    const { since, failure } = this.#appends
    if (!this.#isAppending(now) || now - since < NO_WRITES_MS || this.#answeredAt - since < NO_WRITES_MS / 2)
      return null
    const { kind, message } = failure ?? NO_ANSWER
    return {
      kind: kind === 'unreachable' ? 'no-writes' : kind,
      message: message.startsWith(NO_WRITES) ? message : `${NO_WRITES}: ${message}`
    }
  }

  /** Why the store has been of no use for some seconds; null if it works. */
  trouble(now: number): StoreFailure | null {
    return this.silence(now) >= OUTAGE_MS ? (this.#failure ?? NO_ANSWER) : this.writeTrouble(now)
  }

  silence(now: number): number {
    return this.#silentSince === 0 ? 0 : now - this.#silentSince
  }
}
