// A clock that stands still until a test moves it, and whose time of day can jump.
import type { Clock } from '../../tc-core/base/runtime.ts'

export class TestClock implements Clock {
  /** Unix time (ms). */
  today = 1_800_000_000_000
  #steady = 1e9
  readonly #timers = new Map<object, { at: number; then: () => void }>()

  now = () => this.today
  steady = () => this.#steady
  sleep = (ms: number) => new Promise<void>((resolve) => void this.timer(ms, resolve))
  defer = (then: () => void) => void setImmediate(then)

  timer = (ms: number, then: () => void) => {
    const id = {}
    this.#timers.set(id, { at: this.#steady + ms, then })
    return () => void this.#timers.delete(id)
  }

  /** How many timers wait. */
  get timers(): number {
    return this.#timers.size
  }

  /** Runs the timers that are due, in their order. */
  pass(ms: number): void {
    const end = this.#steady + ms
    for (;;) {
      const [next] = [...this.#timers].filter(([, { at }]) => at <= end).sort(([, a], [, b]) => a.at - b.at)
      if (!next) break
      const [id, { at, then }] = next
      this.#timers.delete(id)
      this.#move(at)
      then()
    }
    this.#move(end)
  }

  #move(to: number): void {
    this.today += to - this.#steady
    this.#steady = to
  }
}
