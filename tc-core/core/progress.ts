// Tells whether a home has not answered only because it is behind. Asking it again would then add to its work when it has too much already, and make it
// later still. Homes answer in order, so a question is not lost while answers to earlier ones keep arriving.

export class Progress {
  /** By home: when the newest question that it has answered was asked, and when its last answer came (Unix ms). */
  readonly #homes = new Map<number, { askedAt: number; answeredAt: number }>()

  answered(home: number, askedAt: number, now: number): void {
    const known = this.#homes.get(home)
    if (!known) return void this.#homes.set(home, { askedAt, answeredAt: now })
    known.askedAt = Math.max(known.askedAt, askedAt)
    known.answeredAt = now
  }

  /** Whether the home has answered after `since`, but nothing that was asked after `askedAt`. */
  isBehind(home: number, askedAt: number, since: number): boolean {
    const known = this.#homes.get(home)
    return known !== undefined && known.answeredAt > since && known.askedAt <= askedAt
  }
}
