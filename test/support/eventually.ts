// Waits for a condition instead of sleeping.

/** Only ends a test that would otherwise hang. It is far more than any machine needs, and says nothing about speed. */
const PATIENCE_MS = 60_000

// Taken now, so that waiting also works while a test has replaced the global clock.
const { setTimeout } = globalThis
const now = performance.now.bind(performance)

/** Resolves when the condition holds. `what` names it in the error. Pass `ms` only for outside programs that may need more than a minute. */
export async function eventually(
  condition: () => boolean | Promise<boolean>,
  what = 'it',
  ms = PATIENCE_MS
): Promise<void> {
  const start = now()
  while (!(await condition())) {
    const waited = now() - start
    if (waited > ms) throw new Error(`${what} did not happen in ${ms} ms`)
    // A long wait asks less often, and leaves the processor to what it waits for.
    await new Promise((resolve) => setTimeout(resolve, Math.min(2 + waited / 50, 50)))
  }
}
