// Tests that take too long for `npm test`, but must still run for every change.
import test from 'ava'

/** Declares a test that `npm test` runs only with `--slow`. Any other way to run its file includes it. */
export const slowTest = process.env.ONLY_QUICK_TESTS === '1' ? test.serial.skip : test.serial
