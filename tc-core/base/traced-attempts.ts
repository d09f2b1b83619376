// Chooses the attempts that get spans, so that a trace grows only with the logarithm of its retries.
import { RecentMap } from './collections.ts'

export const FIRST_ATTEMPTS = 3
/** The attempts of at least this many keys are remembered. A forgotten key starts again with its first attempts. */
const REMEMBERED = 20_000

/** The first three, and then the powers of two. */
export const isTracedAttempt = (attempt: number): boolean =>
  attempt <= FIRST_ATTEMPTS || (attempt & (attempt - 1)) === 0

/** Counts attempts for a process that keeps no other state about them. */
export class TracedAttempts {
  readonly #counts = new RecentMap<string, number>(REMEMBERED)

  /** Counts an attempt, and returns whether it gets spans. */
  next(key: string): boolean {
    const attempt = (this.#counts.get(key) ?? 0) + 1
    this.#counts.set(key, attempt)
    return isTracedAttempt(attempt)
  }
}
