// Counts the branches whose phase two has failed and is retried, by queue. Between their attempts, they are in no queue.
import { SlotMap } from '../../base/collections.ts'
import { MAX_CALLS_IN_LINE } from '../../base/limits.ts'
import { Probation } from './probation.ts'

interface Tally {
  readonly key: string
  count: number
}

export class Retried {
  readonly #tallies = new SlotMap<string, Tally>()
  readonly #branches = new Map<object, Tally>()
  readonly #probations = new Map<string, Probation>()

  get size(): number {
    return this.#branches.size
  }

  has(branch: object): boolean {
    return this.size > 0 && this.#branches.has(branch)
  }

  /** Whether the transaction may bring new work to this queue's service. */
  admit(key: string, xid: string, now: number, maxRetried: number): boolean {
    const count = this.#tallies.get(key)?.count ?? 0
    if (count < MAX_CALLS_IN_LINE) return true
    if (count >= maxRetried) return false
    let probation = this.#probations.get(key)
    if (!probation) this.#probations.set(key, (probation = new Probation()))
    return probation.admit(xid, now)
  }

  ended(xid: string, isCommitted: boolean): void {
    if (this.#probations.size > 0) for (const probation of this.#probations.values()) probation.ended(xid, isCommitted)
  }

  add(branch: object, key: string, xid: string): void {
    if (this.#branches.has(branch)) return
    let tally = this.#tallies.get(key)
    if (!tally) this.#tallies.set(key, (tally = { key, count: 0 }))
    tally.count++
    this.#probations.get(key)?.failed(xid)
    this.#branches.set(branch, tally)
  }

  delete(branch: object): void {
    const tally = this.size > 0 && this.#branches.get(branch)
    if (!tally) return
    this.#branches.delete(branch)
    if (--tally.count > 0) return
    this.#tallies.delete(tally.key)
    this.#probations.delete(tally.key)
  }
}
