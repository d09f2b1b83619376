// Which cluster a gateway serves if its nodes have different stores. Nodes on an emptied or wrong store would call
// every open transaction finished, so a gateway chooses with care when it starts, and then stays with its choice.
import { generationOf, isSameOrigin } from '../../tc-core/link/store-id.ts'
import type { ClusterView } from './cluster-view.ts'

/** What is known about an address that the gateway was given. */
export interface Report {
  readonly address: string
  /** The view of the node there; null until it has joined a cluster, and while its link is down. */
  readonly view: ClusterView | null
  /** No usable process listens there. */
  readonly isRefused: boolean
}

/**
 * The cluster with the most members: a node that was started with a wrong store is alone in its own.
 * @param isLate addresses that have not answered are no longer waited for
 */
export function firstChoice(reports: readonly Report[], isLate: boolean): ClusterView | 'wait' | 'tie' {
  const views = withoutOtherGenerations(reports.flatMap(({ view }) => view ?? []))
  // Of the views of one cluster, only the newest counts.
  const clusters = new Map(views.sort((a, b) => a.version - b.version).map((view) => [view.born, view]))
  const [best, second] = [...clusters.values()].sort((a, b) => b.members.length - a.members.length)
  if (!best) return 'wait'
  // A single node may have been left on the store from before a restore, which knows the same members.
  const isConfirmed = !best.hasMoved && views.filter(({ born }) => born === best.born).length > 1
  const isKnown = ({ address, view, isRefused }: Report) =>
    view !== null || isRefused || (isConfirmed && hasMemberAt(best, address))
  if (!isLate && !reports.every(isKnown)) return 'wait'
  return second?.members.length === best.members.length ? 'tie' : best
}

/**
 * Keeps one generation of each cluster. As among nodes, it is the one that most nodes have, and in a tie the later one.
 */
function withoutOtherGenerations(views: readonly ClusterView[]): ClusterView[] {
  const count = (id: string) => views.filter(({ born, hasMoved }) => born === id && !hasMoved).length
  const wins = (a: string, b: string) =>
    isSameOrigin(a, b) && (count(a) - count(b) || generationOf(a) - generationOf(b)) > 0
  return views.filter(({ born }) => !views.some((other) => wins(other.born, born)))
}

/**
 * Whether the first choice was a member of `other` that had been started with a wrong store, while the rest of `other`
 * could not be reached.
 */
export function wasMistake(chosen: ClusterView, other: ClusterView): boolean {
  if (isSameOrigin(chosen.born, other.born)) return false
  return other.members.length > chosen.members.length && chosen.members.every(({ link }) => hasMemberAt(other, link))
}

function hasMemberAt({ members }: ClusterView, address: string): boolean {
  return members.some(({ link }) => link === address)
}
