// A clock for tests of time limits: time passes only when the test says so, however busy the machine is.

import { mock } from 'node:test'
import type { TestContext } from './context.ts'

const turn = () => new Promise((resolve) => setImmediate(resolve))

export interface OwnClock {
  /** Lets time pass (ms), and runs the timers that are due. */
  pass(ms: number): void
  /** Lets time pass until `work` has ended, `max` ms at the most. Resolves with how long it took (ms). */
  until(work: PromiseLike<unknown>, max: number): Promise<number>
}

/**
 * Replaces `setTimeout`, `performance.now` and `Date.now` of the whole process until the test ends: no other test may run beside it. gRPC computes its
 * deadlines from `Date.now`.
 */
export function ownClock(t: TestContext): OwnClock {
  let now = performance.now()
  mock.timers.enable({ apis: ['setTimeout'] })
  mock.method(performance, 'now', () => now)
  const unix = Date.now() - now
  mock.method(Date, 'now', () => Math.round(unix + now))
  t.teardown(() => {
    mock.timers.reset()
    mock.restoreAll()
  })
  const pass = (ms: number) => {
    now += ms
    mock.timers.tick(ms)
  }
  return {
    pass,
    async until(work, max) {
      let done = false
      const end = () => void (done = true)
      work.then(end, end)
      const from = now
      for (await turn(); !done && now - from < max; await turn()) pass(1)
      return now - from
    }
  }
}
