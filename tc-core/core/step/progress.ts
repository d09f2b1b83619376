// Tells whether a home has not answered only because it is behind. Asking it again would then add to its work when it has too much already, and make it
// later still. Homes answer in order, so a question is not lost while answers to earlier ones keep arriving.

/** Older questions are repeated in any case (ms). */
const MAX_LAG_MS = 2_000

export class Progress {
  /** By home: when the newest question that it has answered was asked, and when its last answer came (Unix ms). */
  readonly #homes = new Map<number, { askedAt: number; answeredAt: number }>()

  /** Only for questions that were sent once: the answer to a repeated one says nothing about the others, which may have been lost with it. */
  answered(home: number, askedAt: number, now: number): void {
    const known = this.#homes.get(home)
    if (!known) return void this.#homes.set(home, { askedAt, answeredAt: now })
    known.askedAt = Math.max(known.askedAt, askedAt)
    known.answeredAt = now
  }

  /**
   * Whether the home has answered lately, but nothing that was asked after `askedAt`.
   * @param waited since the question was last due (ms). Only the second half counts as lately
   */
  isBehind(home: number, askedAt: number, waited: number, now: number): boolean {
    const known = this.#homes.get(home)
    if (!known || now - askedAt > MAX_LAG_MS) return false
    return known.answeredAt > now - waited / 2 && known.askedAt <= askedAt
  }
}
