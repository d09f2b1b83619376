// How long random tests are.

/** Set by .ci/release. */
export const IS_LONG = process.env.LONG_TESTS === '1'

/** The number of seeds, cases or clients of a test: `short` in npm test, and `long` with LONG_TESTS=1. */
export function runs(short: number, long: number): number {
  return IS_LONG ? long : short
}

/** The first of several seeds or variants in npm test, and all of them with LONG_TESTS=1. */
export function firstOrAll<T>(all: readonly T[]): readonly T[] {
  return IS_LONG ? all : all.slice(0, 1)
}
