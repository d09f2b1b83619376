// Checks what must always hold, unless the product has a defect. Never for input: bad input gets an error of errors.ts.

/**
 * Throws if the condition is false, before the defect can spoil a decision. A replica catches that, stops its fragment,
 * and reads the log again. Elsewhere it is an unexpected error like any other.
 * @param rule what should hold. A constant, so that a check allocates nothing
 * @param subject such as an XID or an index
 */
export function invariant(condition: unknown, rule: string, subject?: string | number): asserts condition {
  if (!condition) throw new Error(`invariant violated: ${rule}${subject === undefined ? '' : ` (${subject})`}`)
}
