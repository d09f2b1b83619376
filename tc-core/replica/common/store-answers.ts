// For how long the store has not answered this process, judged by all its calls. Even an idle process calls the store every second or two.
import { NO_ANSWER, NO_WRITES, type StoreFailure } from '../../base/store-failure.ts'
import { OUTAGE_MS } from '../../link/failover-times.ts'

/** Appends that have failed for this long are an outage, and one that is not retried for as long was given up (ms). */
const NO_WRITES_MS = 2_000
/** So many replies that do not fit their requests are no accident. They count until there was none for this long (ms). */
const WRONG_REPLIES = { count: 3, ms: 30_000 }

export class StoreAnswers {
  /** `since`: none has succeeded from then on. `at`: the last one has ended. */
  readonly #appends = { pending: 0, since: 0, at: 0, failure: null as StoreFailure | null }
  #answeredAt = 0
  #pending = 0
  /** When the first call was made after the last answer (ms); 0: all calls have been answered. */
  #silentSince = 0
  /** The last failure since then. */
  #failure: StoreFailure | null = null
  #wrongReplies = { count: 0, at: 0, message: '' }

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

  /** The last one, while they keep coming. */
  wrongReply(now: number): string | null {
    return this.#wrongRepliesAt(now) >= WRONG_REPLIES.count ? this.#wrongReplies.message : null
  }

  /** @param failure null if it has succeeded */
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

  /** Set while the store answers other calls, but confirms no append. */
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
