// Tests that only .ci/release runs: large cases, and further variants of a case that runs for every change.
import test from 'ava'
import { IS_LONG } from './runs.ts'
import { type Declare, skipUnless } from './skip.ts'

/** Declares a test that is skipped without LONG_TESTS=1. */
export const longTest = skipUnless(IS_LONG, 'needs LONG_TESTS=1')

/** For a loop over variants: the main one runs for every change, and the others are long tests. */
export const longUnless = (isMain: boolean): Declare => (isMain ? test.serial : longTest)
