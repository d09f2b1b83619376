// Consistent hashing with bounded loads: the ring skips the fragments that have had more than their share of the keys.
import type { WeightedFragments } from '../../tc-core/link/contract.ts'
import type { Ring } from './ring.ts'

/** Credits that differ by less than this are equal, but for rounding errors. */
const EPSILON = 1e-6

/**
 * Hashing alone is only even over many keys, and a gateway may have just ten batches of begins in a second. Nodes and
 * stores would get uneven load for seconds, and the cluster would move lock homes in response to mere chance.
 */
export class BoundedLoads {
  /** By fragment: its share of the keys so far, minus those that it got. It earns nothing while it is no candidate. */
  readonly #credits = new Map<number, number>()

  /** @param candidates at least one, and all on the ring */
  assign(key: string, ring: Ring, candidates: WeightedFragments): number {
    const credits = this.#credits
    const totalWeight = candidates.reduce((sum, [, weight]) => sum + weight, 0)
    // Not always 0, because fragments that are no candidates now keep their credits.
    const mean = candidates.reduce((sum, [fragment]) => sum + (credits.get(fragment) ?? 0), 0) / candidates.length
    const due = new Set<number>()
    for (const [fragment, weight] of candidates) {
      const credit = credits.get(fragment) ?? 0
      if (credit > mean - EPSILON) due.add(fragment)
      credits.set(fragment, credit + weight / totalWeight)
    }
    const chosen = ring.fragmentOf(key, (fragment) => due.has(fragment))
    credits.set(chosen, credits.get(chosen)! - 1)
    return chosen
  }
}
