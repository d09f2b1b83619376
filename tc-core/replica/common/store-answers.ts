// For how long the store has not answered this process, judged by all its calls. Even an idle process calls the store every second or two.
export class StoreAnswers {
  #pending = 0
  /** When the first call was made after the last answer (ms); 0: all calls have been answered. */
  #silentSince = 0
  /** The last failure since then; empty if there is none. */
  failure = ''

  /** All times are those of one steady clock (ms). */
  called(now: number): void {
    this.#pending++
    this.#silentSince ||= now
  }

  answered(now: number): void {
    this.#pending--
    this.#silentSince = this.#pending > 0 ? now : 0
    this.failure = ''
  }

  failed(reason: string): void {
    this.#pending--
    this.failure = reason
  }

  silence(now: number): number {
    return this.#silentSince === 0 ? 0 : now - this.#silentSince
  }
}
