// Tells whether a home is silent only because it has a backlog. Asking it again would then add to its work, and delay
// it further. Homes answer in order, so a question is not lost while answers to earlier ones keep arriving.

/** Older questions are repeated in any case, because a backlog can hide their loss (ms). A round ends soon after. */
export const MAX_LAG_MS = 4_500
/** Without recent answers, older questions are repeated however long the last answer took (ms). */
const MAX_GUESS_MS = 2_000

interface Home {
  /** When the newest question that the home has answered was asked, and when its last answer came (Unix ms). */
  askedAt: number
  answeredAt: number
  /** How long that answer took (ms). An answer to a repeated question can only raise this value. */
  took: number
}

export class Progress {
  readonly #homes = new Map<number, Home>()

  /** @param repeatedAt when the question was last repeated; 0 if it was sent once */
  answered(home: number, askedAt: number, now: number, repeatedAt = 0): void {
    let known = this.#homes.get(home)
    if (!known) this.#homes.set(home, (known = { askedAt: 0, answeredAt: 0, took: 0 }))
    // The answer may be to any of the copies, and other questions may have been lost with the first one.
    if (repeatedAt > 0) return void (known.took = Math.max(known.took, now - repeatedAt))
    known.askedAt = Math.max(known.askedAt, askedAt)
    known.answeredAt = now
    known.took = now - askedAt
  }

  /**
   * Whether the home seems to be behind: it has answered no question from after `askedAt`, but has answered lately, or
   * is known to take this long.
   * @param waited time since the question was last due (ms). Only its second half counts as lately.
   */
  isBehind(home: number, askedAt: number, waited: number, now: number): boolean {
    const known = this.#homes.get(home)
    if (!known || known.askedAt > askedAt || now - askedAt >= MAX_LAG_MS) return false
    return known.answeredAt > now - waited / 2 || now - askedAt < Math.min(2 * known.took, MAX_GUESS_MS)
  }
}
