// Tests that need seconds because of their size.
import test, { type Implementation } from 'ava'
import { IS_LONG } from './runs.ts'

/** Declares a test that only runs with LONG_TESTS=1. */
export function longTest(title: string, implementation: Implementation<[]>): void {
  if (IS_LONG) test.serial(title, implementation)
}

/** The same for a file that has no other tests. AVA fails on a file without any, so this one is reported as skipped. */
export const longTestOrSkip = IS_LONG ? test.serial : test.serial.skip
