// Limits how many transactions are traced where every gateway decides for itself, so that gateways with a similar load
// choose the same ones.
import { consoleRate, isOver } from './sampling.ts'

/**
 * If spans are exported, a gateway takes fewer of the transactions that began elsewhere, so that it takes none that the
 * other gateway has left out.
 */
const FEWER = 0.75
/**
 * Otherwise it takes more, so that it leaves out none that the other gateway has taken. The console ignores spans
 * without a begin.
 */
const MORE = 1.5
/** The share of the highest load that still counts after a second. */
const DECAY = 0.9

export class SharedLimit {
  readonly #perSecond: number
  readonly #exports: boolean
  /** Transactions a second: rises at once and falls slowly, because short peaks differ between gateways. */
  #load = 0
  /** Transactions in the current second. */
  #seen = 0
  #until = 0

  constructor(perSecond: number, exports = true) {
    this.#exports = exports
    this.#perSecond = perSecond
  }

  /** The load as a multiple of the limit. */
  get #excess(): number {
    const load = Math.max(this.#load, this.#seen)
    return load / (this.#exports ? this.#perSecond : Math.min(this.#perSecond, consoleRate(load)))
  }

  /**
   * Called once for each transaction that passes this gateway. The higher the load, the fewer are taken, always those
   * with the lowest `rank`. A sudden load may exceed the limit in its first second.
   * @param rank from 0 to 1, the same at all gateways
   */
  take(rank: number, beganHere: boolean, now: number): boolean {
    if (isOver(this.#until, now)) {
      this.#load = Math.max(this.#seen, this.#load * DECAY) * DECAY ** (Math.abs(now - this.#until) / 1000)
      this.#seen = 0
      this.#until = now + 1000
    }
    this.#seen++
    return rank * this.#excess < (beganHere ? 1 : this.#exports ? FEWER : MORE)
  }
}
