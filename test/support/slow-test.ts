// Tests that take too long for `npm test`, but must still run for every change.
import test, { type Implementation } from 'ava'

export const RUNS_SLOW_TESTS = process.env.ONLY_QUICK_TESTS !== '1'

/** Declares a test that `npm test` runs only with `--slow`. Any other way to run its file includes it. */
export function slowTest(title: string, implementation: Implementation<[]>): void {
  if (RUNS_SLOW_TESTS) test.serial(title, implementation)
}
