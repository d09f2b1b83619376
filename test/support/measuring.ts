// Limits on real time and on memory. They depend on the machine and on the garbage collector, so only `npm run bench:limits` checks them: it runs
// the test files that import this one, one test at a time.
import type { ExecutionContext } from 'ava'
import { skipUnless } from './skip.ts'

export const IS_MEASURING = process.env.MEASURE === '1'

/** Declares a test that only measures. It is skipped without MEASURE=1. */
export const measurement = skipUnless(IS_MEASURING, 'needs MEASURE=1')

/** Starts a stopwatch. The returned function checks that less than `limit` ms have passed since. */
export function stopwatch(t: ExecutionContext): (limit: number) => void {
  const start = performance.now()
  return (limit) => {
    const ms = performance.now() - start
    if (IS_MEASURING) t.true(ms < limit, `took ${Math.round(ms)} ms, the limit is ${limit} ms`)
  }
}
