// Lets a test of a whole app skip the wait for the next check of its files and logins.
import { backgroundClock } from '../../tc-core/base/runtime.ts'
import { TestClock } from './clock.ts'
import type { TestContext } from './context.ts'

/** Call it before the app starts, in a serial test. The app's other timers stay real. */
export function replaceBackgroundClock(t: TestContext): TestClock {
  const clock = new TestClock()
  const { timer } = backgroundClock
  backgroundClock.timer = clock.timer
  t.teardown(() => (backgroundClock.timer = timer))
  return clock
}
