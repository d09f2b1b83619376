// Slows down the retries of logins that only an operator can repair. Servers count failed logins, and lock the account
// or the whole host.
import type { Clock } from '../../base/runtime.ts'
import { backoff } from '../../base/timing.ts'

const FIRST_PAUSE_MS = 500
const MAX_PAUSE_MS = 5_000
/** The time between two trials while open connections work (ms). */
export const TRIAL_MS = { accepted: 60_000, refused: 600_000 }

/** Shared by the connections of a store. */
export class Logins {
  readonly #clock: Pick<Clock, 'steady'>
  readonly #needsPerson: (error: Error) => boolean
  #refusal: { readonly error: Error; readonly count: number; readonly until: number } | null = null
  #triedAt: number

  constructor(clock: Pick<Clock, 'steady'>, needsPerson: (error: Error) => boolean) {
    this.#clock = clock
    this.#needsPerson = needsPerson
    this.#triedAt = clock.steady()
  }

  /** Why the last login was refused. */
  get refusal(): string | undefined {
    return this.#refusal?.error.message
  }

  /** Tries `login` from time to time, because open connections outlive a change of the password. */
  watch(login: () => Promise<void>): void {
    const now = this.#clock.steady()
    if (now - this.#triedAt < TRIAL_MS[this.#refusal ? 'refused' : 'accepted']) return
    this.#triedAt = now
    this.attempt(login).catch(() => {})
  }

  /** During a pause, this rejects with the last refusal, and does not call `login`. */
  async attempt<T>(login: () => Promise<T>): Promise<T> {
    const last = this.#refusal
    if (last && this.#clock.steady() < last.until) throw last.error
    try {
      const connection = await login()
      this.#refusal = null
      return connection
    } catch (error) {
      const count = (last?.count ?? 0) + 1
      const until = this.#clock.steady() + backoff(count, FIRST_PAUSE_MS, MAX_PAUSE_MS)
      if (this.#needsPerson(error as Error)) this.#refusal = { error: error as Error, count, until }
      throw error
    }
  }
}
