// The logins that a logout has ended, each until it would have expired. Lists only grow, so they merge in any order.

/** Pairs of a login's id and its expiry (Unix s). */
export type Logouts = readonly (readonly [id: string, expires: number])[]

export const MAX_LOGOUTS = 1_000
/** This id stands for every login that expires no later than its entry. */
export const ALL_EARLIER = '*'

export class EndedLogins {
  readonly #ends = new Map<string, number>()
  readonly #now: () => number

  /** @param now Unix ms */
  constructor(now: () => number) {
    this.#now = now
  }

  has(id: string, expires: number): boolean {
    return (this.#ends.get(id) ?? 0) >= expires || (this.#ends.get(ALL_EARLIER) ?? 0) >= expires
  }

  /** A full list ends more logins than it was asked to, because forgetting a logout would bring its login back. */
  add(logouts: Logouts): void {
    for (const [id, expires] of logouts) if (!this.has(id, expires)) this.#ends.set(id, expires)
    const oldestFirst = [...this.#ends].filter(([id]) => id !== ALL_EARLIER).sort((a, b) => a[1] - b[1])
    const lastDropped = oldestFirst.at(-MAX_LOGOUTS - 1)
    if (lastDropped && !this.has(ALL_EARLIER, lastDropped[1])) this.#ends.set(ALL_EARLIER, lastDropped[1])
    const covered = this.#ends.get(ALL_EARLIER) ?? 0
    for (const [id, expires] of oldestFirst) if (expires <= covered) this.#ends.delete(id)
  }

  get list(): Logouts {
    for (const [id, expires] of this.#ends) if (expires * 1_000 < this.#now()) this.#ends.delete(id)
    return [...this.#ends]
  }

  /** The entries that another list does not cover. */
  missingIn(other: Logouts): Logouts {
    const theirs = new EndedLogins(this.#now)
    theirs.add(other)
    return this.list.filter(([id, expires]) => !theirs.has(id, expires))
  }
}
