// Snapshots and deletions delay the appends of all fragments in a store. So they take turns, and together get only a
// small share of the store's time. Each node keeps to its part of that share, which needs no messages.
import type { Clock } from '../../base/runtime.ts'
import type { LogContext } from '../../replication/context.ts'
import { Abandoned } from '../../replication/slot.ts'

const SHARE = 0.06
/** A longer call has waited for something else, such as an outage, which says nothing about its cost (ms). */
const MAX_COST_MS = 60
const POLL_MS = 20

export class StoreBudget {
  static readonly #all = new WeakMap<object, StoreBudget>()
  readonly #clock: Clock
  readonly #nodes: () => number
  /** Work that waits or runs, the oldest first. */
  readonly #queue: object[] = []
  #freeAt = 0

  constructor(clock: Clock, nodes: () => number = () => 1) {
    this.#clock = clock
    this.#nodes = nodes
  }

  /**
   * Returns the budget that all leaders of this process share for the store.
   * @param nodes how many nodes share the store
   */
  static of(storage: object, clock: Clock, nodes?: () => number): StoreBudget {
    return StoreBudget.#all.getOrInsertComputed(storage, () => new StoreBudget(clock, nodes))
  }

  /**
   * Runs a few calls to the store when it is their turn.
   * @param isLate ends the wait, because a bounded log matters more than the budget
   */
  async spend<T>(
    log: Pick<LogContext, 'sleep' | 'abandoned'>,
    isLate: () => boolean,
    work: () => Promise<T>
  ): Promise<T> {
    const clock = this.#clock
    const ticket = {}
    this.#queue.push(ticket)
    try {
      while ((this.#queue[0] !== ticket || clock.steady() < this.#freeAt) && !isLate()) {
        await log.sleep(POLL_MS)
        if (log.abandoned()) throw new Abandoned()
      }
      const since = clock.steady()
      const result = await work()
      const cost = Math.min(clock.steady() - since, MAX_COST_MS)
      this.#freeAt = Math.max(this.#freeAt, clock.steady() - cost + (cost * this.#nodes()) / SHARE)
      return result
    } finally {
      this.#queue.splice(this.#queue.indexOf(ticket), 1)
    }
  }
}
