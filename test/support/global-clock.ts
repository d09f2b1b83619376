// Puts a virtual clock in place of the global one, for code that takes no Clock, such as gRPC. Only for *.isolated.test.ts.
import { mock } from 'node:test'
import type { TestClock } from './clock.ts'

/** The part of Node's Timeout that callers use. */
class Timeout {
  cancel = () => {}
  ref = () => this
  unref = () => this
}

/** Replaces `setTimeout`, `performance.now` and `Date.now`. Returns a function that restores them, and cancels the timers that are left. */
export function replaceGlobalClock(clock: TestClock): () => void {
  const { clearTimeout } = globalThis
  const waiting = new Set<Timeout>()
  const offset = Math.ceil(performance.now()) - clock.steady()
  clock.today = Date.now()
  const mocks = [
    mock.method(performance, 'now', () => clock.steady() + offset),
    mock.method(Date, 'now', () => Math.round(clock.today)),
    mock.method(globalThis, 'setTimeout', (then: (...args: unknown[]) => void, ms = 0, ...args: unknown[]) => {
      const timeout = new Timeout()
      timeout.cancel = clock.timer(Math.max(1, ms), () => then(...args))
      waiting.add(timeout)
      return timeout
    }),
    mock.method(globalThis, 'clearTimeout', (timeout?: Timeout | NodeJS.Timeout) =>
      timeout instanceof Timeout ? timeout.cancel() : clearTimeout(timeout)
    )
  ]
  return () => {
    for (const { mock } of mocks) mock.restore()
    for (const timeout of waiting) timeout.cancel()
  }
}
