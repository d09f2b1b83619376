// Decides how many of the transactions that would best begin at a node do begin there. A node that is much busier than
// others gets fewer from sample to sample, and more again when it is not: this way a worker with the busiest clients
// does not also lead all their transactions.

/** A node below this load (percent of its time) helps best by taking what belongs to it. */
const BUSY = 70
/** By how much another node must be less busy (percent of its time). Otherwise that node could not help. */
const DIFFERENCE = 20
/**
 * This many samples in a row must show the difference. Begins that go elsewhere make other nodes busy, so reacting to
 * chance would never end.
 */
const SAMPLES = 3
/**
 * A node's share, in percent of the transactions that would best begin there. From the SAMPLES-th sample in a row in
 * which the node is too busy, each one halves the share, down to LEAST. Any other sample adds MORE. The share is WHOLE
 * again at once when another node is clearly busier.
 */
const WHOLE = 100
const MORE = 10
const LEAST = 5

/** While a node has not said how busy it is, it counts as too busy if this many requests wait in the whole gateway. */
const MANY_WAITING = 256

export interface Node {
  /** The share of the time in which the node was busy (percent); null if it has not said so. */
  readonly busy: number | null
}

interface Share {
  percent: number
  /** Each offered transaction adds `percent` to this credit, and each one that the node takes costs WHOLE. */
  rest: number
}

export class LoadShares {
  readonly #shares = new WeakMap<Node, Share>()
  readonly #samplesTooBusy = new WeakMap<Node, number>()

  /** Called when a node has told its load. */
  sample(node: Node, all: readonly Node[]): void {
    if (node.busy === null) return
    const loads = all.flatMap(({ busy }) => busy ?? [])
    const least = Math.min(...loads)
    // Otherwise nodes could go on giving way to each other, each busy with what the others have refused.
    if (node.busy <= Math.max(...loads) - DIFFERENCE / 2) this.#shares.delete(node)
    const { percent = WHOLE, rest = 0 } = this.#shares.get(node) ?? {}
    const isTooBusy = node.busy >= BUSY && node.busy - least >= DIFFERENCE
    const samples = isTooBusy ? (this.#samplesTooBusy.get(node) ?? 0) + 1 : 0
    this.#samplesTooBusy.set(node, samples)
    const next = samples >= SAMPLES ? Math.max(LEAST, percent >> 1) : percent + MORE
    if (next >= WHOLE) this.#shares.delete(node)
    else this.#shares.set(node, { percent: next, rest })
  }

  /**
   * Whether the next transaction that would best begin at this node should really begin there.
   * @param waiting the number of requests that wait for an answer
   */
  takes(node: Node | undefined, waiting: number): boolean {
    if (!node || node.busy === null) return waiting < MANY_WAITING
    const share = this.#shares.get(node)
    if (!share) return true
    share.rest += share.percent
    if (share.rest < WHOLE) return false
    share.rest -= WHOLE
    return true
  }
}
