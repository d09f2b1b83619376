// Relieves a node that guards the rows of nearly all transactions, as with one hot table: while it cannot keep up, some of them begin at other nodes. It
// still locks their rows, but that is less than half of the work. The cluster spends more than twice the CPU time on such a transaction, so this is done
// only when nothing else helps.

/** The node is hot if it guards more than three of four transactions: each of those adds 1 to its score, and every other one subtracts this. */
const OTHER = 3
const HOT_SCORE = 512
const MAX_SCORE = 1_024
/** It cannot keep up if it is at work for this much of its time (percent), and so many requests of this gateway wait for it. */
const BUSY = 80
const MANY_WAITING = 256
/** Help makes it less busy, so help ends only below this (percent). */
const STILL_BUSY = 50
/** Locking soon becomes the limit, and each further node makes records and packets smaller. */
const MAX_HELPERS = 4

export interface Node {
  /** Null if it has not said how busy it is. */
  readonly busy: number | null
  /** Requests of this gateway that it has not answered. */
  readonly waiting: number
}

export class HotNode {
  readonly #leaderOf: (fragment: number) => Node | undefined
  #node: Node | undefined
  #score = 0
  #isBusy = false
  /** One fragment of each node that may help, so that its records are full. */
  #helpers: readonly number[] = []

  constructor(leaderOf: (fragment: number) => Node | undefined) {
    this.#leaderOf = leaderOf
  }

  /** @param open the fragments that take new transactions */
  fragmentsChanged(open: readonly number[]): void {
    const firsts = [...Map.groupBy(open, (fragment) => this.#leaderOf(fragment)).values()].map(([first]) => first!)
    // The hot node may be one of them.
    this.#helpers = firsts.slice(0, MAX_HELPERS + 1)
  }

  /** The fragment for the next transaction whose rows are guarded by `home`. */
  fragmentFor(home: number): number {
    const node = this.#leaderOf(home)
    if (!node || !this.#isHot(node)) return home
    this.#isBusy = (node.busy ?? 0) >= (this.#isBusy ? STILL_BUSY : BUSY)
    if (!this.#isBusy || node.waiting < MANY_WAITING) return home
    let best = home
    let least = node.waiting
    for (const fragment of this.#helpers) {
      const waiting = this.#leaderOf(fragment)?.waiting ?? least
      if (waiting >= least) continue
      best = fragment
      least = waiting
    }
    return best
  }

  /** Counts a transaction. */
  #isHot(node: Node): boolean {
    if (node === this.#node) this.#score = Math.min(this.#score + 1, MAX_SCORE)
    else if (this.#score >= OTHER) this.#score -= OTHER
    else {
      this.#node = node
      this.#score = 0
      this.#isBusy = false
    }
    return node === this.#node && this.#score >= HOT_SCORE
  }
}
