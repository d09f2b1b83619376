// Consistent hashing with bounded loads: the ring skips the nodes and fragments that have had more than their share.
import type { WeightedFragments } from '../../tc-core/link/contract.ts'
import type { Ring } from './ring.ts'

/** Credits that differ by less than this are equal, but for rounding errors. */
const EPSILON = 1e-6

/**
 * Hashing alone is only even over many keys, and a gateway may have just ten batches of begins in a second. Nodes and
 * stores would get uneven load for seconds, and the cluster would move lock homes in response to mere chance.
 * Nodes have a bound of their own, because one with many fragments would otherwise get many keys in a row.
 */
export class BoundedLoads {
  readonly #nodes = new Credits()
  readonly #fragments = new Credits()

  /** @param candidates at least one, all on the ring, with positive weights */
  assign(key: string, ring: Ring, candidates: WeightedFragments): number {
    const groups = [...Map.groupBy(candidates, ([, , node]) => node).values()]
    // A node is counted under its first fragment, so that the names of former nodes do not pile up.
    const byNode = new Map(groups.map((fragments) => [fragments[0]![0], fragments]))
    const nodes = [...byNode].map(([node, fragments]) => [node, totalWeight(fragments)] as const)
    const nodeOfDue = new Map<number, number>()
    for (const node of this.#nodes.due(nodes))
      for (const fragment of this.#fragments.due(byNode.get(node)!)) nodeOfDue.set(fragment, node)
    const chosen = ring.fragmentOf(key, (fragment) => nodeOfDue.has(fragment))
    const node = nodeOfDue.get(chosen)
    if (node !== undefined) {
      this.#nodes.charge(node, nodes)
      this.#fragments.charge(chosen, byNode.get(node)!)
    }
    return chosen
  }
}

type Candidates = readonly (readonly [id: number, weight: number, ...unknown[]])[]

/**
 * The credit of each node or fragment: its share of the keys so far, minus the keys assigned to it. It earns nothing
 * while it is not a candidate.
 */
class Credits {
  readonly #byId = new Map<number, number>()

  /** The candidates that are not over their share; at least one. */
  due(candidates: Candidates): number[] {
    const ids = candidates.map(([id]) => id)
    // The mean is not always 0, because former candidates keep their credits.
    const mean = ids.reduce((sum, id) => sum + this.#of(id), 0) / ids.length
    return ids.filter((id) => this.#of(id) > mean - EPSILON)
  }

  charge(chosen: number, candidates: Candidates): void {
    const total = totalWeight(candidates)
    for (const [id, weight] of candidates) this.#byId.set(id, this.#of(id) + weight / total - Number(id === chosen))
  }

  #of(id: number): number {
    return this.#byId.get(id) ?? 0
  }
}

function totalWeight(candidates: Candidates): number {
  return candidates.reduce((sum, [, weight]) => sum + weight, 0)
}
