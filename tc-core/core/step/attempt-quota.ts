// Limits how many failed attempts of phase two are logged: when an RM is away, a million transactions may be retried
// every second.

/** Limit for each second and fragment. */
export const MAX_LOGGED_ATTEMPTS = 100
/** Beyond the quota, a count is logged whenever it has doubled, beginning with this one. */
const FIRST_DOUBLED = 64

export class AttemptQuota {
  #second = 0
  #used = 0

  admits(attempts: number, now: number): boolean {
    const second = Math.floor(now / 1_000)
    if (second !== this.#second) this.#used = 0
    this.#second = second
    return this.#used++ < MAX_LOGGED_ATTEMPTS || (attempts >= FIRST_DOUBLED && (attempts & (attempts - 1)) === 0)
  }
}
