// The product gives its HTTP requests a few seconds. On a busy machine that may be too little for a test whose server does answer.
import type { TestContext } from './context.ts'
import { PATIENCE_MS } from './eventually.ts'

/** Shorter timeouts come from tests that wait for them. */
const SHORTEST_MS = 1_000
let isExtended = false

/** From now on, requests in this worker get as long as any other wait of a test. */
export function extendRequestTimeouts(): void {
  const timeout = AbortSignal.timeout.bind(AbortSignal)
  AbortSignal.timeout = (ms) => timeout(isExtended && ms >= SHORTEST_MS ? Math.max(ms, PATIENCE_MS) : ms)
  isExtended = true
}

/** For a test that waits for the product's own timeout. */
export function keepRequestTimeouts(t: TestContext): void {
  const before = isExtended
  isExtended = false
  t.teardown(() => (isExtended = before))
}
