// A snapshot's calls to the store delay the appends of its fragment. Pauses between them keep that to few requests.
import type { Clock } from '../../base/runtime.ts'
import type { LogContext } from '../../replication/context.ts'

/** A call that has waited for an outage says nothing about its cost. */
const MAX_PAUSE_MS = 1_000

export class StoreShare {
  readonly #log: Pick<LogContext, 'position' | 'sleep'>
  readonly #clock: Clock
  readonly #share: number
  readonly #slack: () => number
  #callAt: number
  #index: number

  /**
   * @param share of the store's time that the calls may take
   * @param slack scales the pauses: from 1 if there is no hurry down to 0
   */
  constructor(log: Pick<LogContext, 'position' | 'sleep'>, clock: Clock, share: number, slack: () => number) {
    this.#log = log
    this.#clock = clock
    this.#share = share
    this.#slack = slack
    this.#callAt = clock.steady()
    this.#index = log.position.index
  }

  callBegins(): void {
    this.#callAt = this.#clock.steady()
  }

  /** To be called when a call has ended. There is no pause if nothing was appended since the previous one ended. */
  async pause(): Promise<void> {
    const { index } = this.#log.position
    const took = index === this.#index ? 0 : this.#clock.steady() - this.#callAt
    this.#index = index
    const ms = Math.floor(Math.min(took / this.#share - took, MAX_PAUSE_MS) * this.#slack())
    if (ms > 0) await this.#log.sleep(ms)
    this.callBegins()
  }
}
