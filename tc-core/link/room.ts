// Which fragments have room, that is, free capacity for new transactions. Begins prefer these, so that none is refused
// while another fragment could take it.

/** Above this share of its limit, a fragment is nearly full. */
const NEARLY_FULL = 0.9

export function isNearlyFull(transactions: number, maxTransactions: number): boolean {
  return transactions >= NEARLY_FULL * maxTransactions
}

/** Leaves out the fragments that are nearly full, unless all are. */
export function withRoom(fragments: readonly number[], nearlyFull: (fragment: number) => boolean): readonly number[] {
  // Usually there is nothing to leave out, and this is called for every begin.
  if (!fragments.some(nearlyFull)) return fragments
  const others = fragments.filter((fragment) => !nearlyFull(fragment))
  return others.length > 0 ? others : fragments
}
