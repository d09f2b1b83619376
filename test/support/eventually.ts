// Waits for a condition instead of sleeping.

/** Only ends a test that would otherwise hang. It is far more than any machine needs, and says nothing about speed. */
export const PATIENCE_MS = 60_000

// Taken now, so that waiting also works while a test has replaced the global clock.
const { setTimeout } = globalThis
export const realNow = performance.now.bind(performance)
export const realSleep = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms))

/** Resolves when the condition holds. `what` names it in the error. Pass `ms` only for outside programs that may need more than a minute. */
export async function eventually(
  condition: () => boolean | Promise<boolean>,
  what = 'it',
  ms = PATIENCE_MS
): Promise<void> {
  const start = realNow()
  while (!(await condition())) {
    const waited = realNow() - start
    if (waited > ms) throw new Error(`${what} did not happen in ${ms} ms`)
    // A long wait asks less often, and leaves the processor to what it waits for.
    await realSleep(Math.min(2 + waited / 50, 50))
  }
}

/** Resolves after some turns of the event loop: enough for promises, deferred calls and data on local sockets to be handled. */
export async function turns(count = 8): Promise<void> {
  for (let turn = 0; turn < count; turn++) await new Promise((resolve) => setImmediate(resolve))
}
