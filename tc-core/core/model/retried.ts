// Counts the branches whose phase two has failed and is retried, by queue. Between their attempts, they are in no queue.
import { SlotMap } from '../../base/collections.ts'

interface Tally {
  readonly key: string
  count: number
}

export class Retried {
  readonly #tallies = new SlotMap<string, Tally>()
  readonly #branches = new Map<object, Tally>()

  get size(): number {
    return this.#branches.size
  }

  countOf(key: string): number {
    return this.#tallies.get(key)?.count ?? 0
  }

  add(branch: object, key: string): void {
    if (this.#branches.has(branch)) return
    let tally = this.#tallies.get(key)
    if (!tally) this.#tallies.set(key, (tally = { key, count: 0 }))
    tally.count++
    this.#branches.set(branch, tally)
  }

  delete(branch: object): void {
    const tally = this.size > 0 && this.#branches.get(branch)
    if (!tally) return
    this.#branches.delete(branch)
    if (--tally.count === 0) this.#tallies.delete(tally.key)
  }
}
