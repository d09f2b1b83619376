// Lets a limited number of jobs run at once. The others wait in the order of their arrival.
import { systemRuntime } from '../../../tc-core/base/runtime.ts'

export class Slots {
  #free: number
  readonly #maxWait: number | undefined
  readonly #pool: () => string
  readonly #waiting = new Set<() => void>()

  /**
   * @param maxWait after this many ms, a job that still waits fails
   * @param pool names the pool in that error
   */
  constructor(count: number, maxWait?: number, pool = () => "the client's own pool") {
    this.#pool = pool
    this.#free = count
    this.#maxWait = maxWait
  }

  get isFull(): boolean {
    return this.#free === 0
  }

  async run<T>(job: () => Promise<T>): Promise<T> {
    if (this.#free > 0) this.#free--
    else await this.#turn()
    try {
      return await job()
    } finally {
      const [next] = this.#waiting
      if (next) next()
      else this.#free++
    }
  }

  #turn(): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const giveUp = () => {
      this.#waiting.delete(start)
      reject(new Error(`no connection became free within ${this.#maxWait} ms in ${this.#pool()}`))
    }
    const cancel = this.#maxWait === undefined ? undefined : systemRuntime.timer(this.#maxWait, giveUp)
    const start = () => {
      this.#waiting.delete(start)
      cancel?.()
      resolve()
    }
    this.#waiting.add(start)
    return promise
  }
}
