// Tests that need seconds because of their size.
import test from 'ava'
import { IS_LONG } from './runs.ts'

/** Declares a test that is skipped without LONG_TESTS=1. */
export const longTest = IS_LONG ? test.serial : test.serial.skip
