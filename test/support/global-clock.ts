// Puts a virtual clock in place of the global one, for code that takes no Clock, such as gRPC. Only for *.isolated.test.ts.
import type { TestClock } from './clock.ts'

/** The part of Node's Timeout that callers use. */
class Timeout {
  cancel = () => {}
  ref = () => this
  unref = () => this
}

/** Replaces `setTimeout`, `performance.now` and `Date.now`. Returns a function that restores them, and cancels the timers that are left. */
export function replaceGlobalClock(clock: TestClock): () => void {
  const { setTimeout, clearTimeout } = globalThis
  const { now } = Date
  const waiting = new Set<Timeout>()
  const offset = Math.ceil(performance.now()) - clock.steady()
  clock.today = Date.now()
  const replaced = {
    setTimeout: (then: (...args: unknown[]) => void, ms = 0, ...args: unknown[]) => {
      const timeout = new Timeout()
      timeout.cancel = clock.timer(Math.max(1, ms), () => {
        waiting.delete(timeout)
        then(...args)
      })
      waiting.add(timeout)
      return timeout
    },
    clearTimeout: (timeout?: Timeout | NodeJS.Timeout) =>
      timeout instanceof Timeout ? timeout.cancel() : clearTimeout(timeout)
  }
  // Not with Node's mocks: they record every call with its stack, which takes longer than the tests.
  Object.assign(globalThis, replaced)
  performance.now = () => clock.steady() + offset
  Date.now = () => Math.round(clock.today)
  return () => {
    Object.assign(globalThis, { setTimeout, clearTimeout })
    Reflect.deleteProperty(performance, 'now')
    Date.now = now
    for (const timeout of waiting) timeout.cancel()
  }
}
