// The logger interface that all folders use (a subset of pino's), and a rate limit for log lines that clients can
// cause.

export interface Logger {
  debug(fields: object, text: string): void
  info(fields: object, text: string): void
  warn(fields: object, text: string): void
  error(fields: object, text: string): void
}

/** Lets one line pass per `everyMs` and tells it how many lines were suppressed before. */
export class RateLimited {
  readonly #everyMs: number
  #next = 0
  #suppressed = 0

  constructor(everyMs = 1000) {
    this.#everyMs = everyMs
  }

  /** @param now ms of a clock that never goes back */
  pass(now: number, line: (held: number) => void): void {
    if (now < this.#next) {
      this.#suppressed++
      return
    }
    this.#next = now + this.#everyMs
    const held = this.#suppressed
    this.#suppressed = 0
    line(held)
  }
}
