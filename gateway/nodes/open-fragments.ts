// Which fragments of a cluster take new transactions.
import type { Clock } from '../../tc-core/base/runtime.ts'
import type { WeightedFragments } from '../../tc-core/link/contract.ts'
import type { FragmentLoad } from '../../tc-core/link/link-frames.ts'
import { withRoom } from '../../tc-core/link/room.ts'
import type { ClusterView } from './cluster-view.ts'

/** What is known of the leader of a fragment. */
interface Leader {
  readonly node: string
  readonly loads: ReadonlyMap<number, FragmentLoad>
}

export interface OpenFragments {
  /** If no fragment has a leader, begins go to any fragment and are parked. */
  readonly all: readonly number[]
  /** The open fragments that are not nearly full; all of them if each is. */
  readonly roomy: readonly number[]
  /** The `roomy` fragments that the gateway's own nodes lead: see BeginPlacement. */
  readonly closest: WeightedFragments
}

/**
 * How long a gateway waits before transactions begin in an added fragment (ms). By then all gateways and nodes usually
 * know it. For those that do not, see tc-core/node/stray-requests.ts.
 */
const ADDED_MS = 2_000

/** Delays the use of added fragments, until all gateways and nodes have probably learned of them. */
export class AddedFragments {
  /** The number of fragments that may be used. They are numbered from 0. */
  known = 0
  readonly #clock: Clock
  readonly #changed: () => void
  #born = ''

  constructor(clock: Clock, changed: () => void) {
    this.#clock = clock
    this.#changed = changed
  }

  see(view: ClusterView): void {
    const { total } = view
    // What a gateway finds when it starts is not new.
    if (view.born !== this.#born || total < this.known) this.known = total
    this.#born = view.born
    if (total === this.known) return
    this.#clock.timer(ADDED_MS, () => {
      if (view.born !== this.#born) return
      this.known = Math.max(this.known, total)
      this.#changed()
    })
  }
}

/**
 * @param known see AddedFragments
 * @param own chooses among the nodes that lead
 */
export function openFragments(
  view: ClusterView,
  known: number,
  leaderOf: (fragment: number) => Leader | undefined,
  own: (nodes: readonly string[]) => readonly string[]
): OpenFragments {
  const { closed, growAbove } = view
  const numbers = Array.from({ length: Math.min(known, view.total) }, (_, fragment) => fragment)
  const open = numbers.filter((fragment) => !closed.includes(fragment))
  const led = open.filter((fragment) => leaderOf(fragment) !== undefined)
  if (led.length === 0) return { all: open, roomy: open, closest: [] }
  const roomy = withRoom(led, (fragment) => {
    const load = leaderOf(fragment)!.loads.get(fragment)
    return load !== undefined && load.transactions * 100 > load.maxTransactions * growAbove
  })
  const byNode = Map.groupBy(roomy, (fragment) => leaderOf(fragment)!.node)
  // A node has the same share however many fragments it leads.
  const closest = [...Map.groupBy(own([...byNode.keys()]), String)].flatMap(([node, pieces]) => {
    const fragments = byNode.get(node) ?? []
    return fragments.map((fragment) => [fragment, pieces.length / fragments.length, node] as const)
  })
  return { all: led, roomy, closest }
}
