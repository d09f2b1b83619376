// For tests that try several of a thing in every order, because a rule that holds for one may fail for two.

/** Every sequence of these values that has from one to `maxLength` items. */
export function sequencesOf<const T>(values: readonly T[], maxLength: number): T[][] {
  const rests = maxLength > 1 ? [[], ...sequencesOf(values, maxLength - 1)] : [[]]
  return rests.flatMap((rest) => values.map((value) => [value, ...rest]))
}
