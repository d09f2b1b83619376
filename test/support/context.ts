// The part of a test's context that shared test code needs. Scripts such as the benchmarks pass their own.

export interface TestContext {
  /** Runs `then` when the test has ended, whether it passed or not. */
  teardown(then: () => unknown): void
}
