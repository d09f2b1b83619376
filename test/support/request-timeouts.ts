// The product gives its HTTP requests a few seconds. On a busy machine that may be too little for a test whose server
// does answer, and it is too long for a test that waits for the timeout.
import { createRequire } from 'node:module'
import { TestClock } from './clock.ts'
import type { TestContext } from './context.ts'
import { PATIENCE_MS } from './eventually.ts'

/** Shorter timeouts come from tests that wait for them. */
const SHORTEST_MS = 1_000

/** From now on, requests in this worker get as long as any other wait of a test. */
export function extendRequestTimeouts(): void {
  const timeout = AbortSignal.timeout.bind(AbortSignal)
  AbortSignal.timeout = (ms) => timeout(ms >= SHORTEST_MS ? Math.max(ms, PATIENCE_MS) : ms)
}

/** For a serial test of the product's own timeouts: they expire only when the test moves the returned clock. */
export function replaceRequestClock(t: TestContext): TestClock {
  const clock = new TestClock()
  const { timeout } = AbortSignal
  AbortSignal.timeout = (ms) => {
    const controller = new AbortController()
    clock.timer(ms, () => controller.abort(new DOMException('The operation has timed out', 'TimeoutError')))
    return controller.signal
  }
  t.teardown(() => (AbortSignal.timeout = timeout))
  return clock
}

/** Lets time pass for the requests that Fastify's proxy forwards. Its copy of undici has a clock of its own. */
export function passProxyTime(ms: number): void {
  const { tick } = createRequire(import.meta.resolve('@fastify/reply-from'))('undici/lib/util/timers.js')
  // A new timer begins to count only at the next tick.
  tick(0)
  tick(ms)
}
