// Finds stores that are probably failing. A store counts as down only after two seconds, but the replicas that use it
// notice sooner, and must not be blamed meanwhile.
import type { FragmentHealth } from '../../../tc-core/replica/common/fragment-health.ts'
import { storeFailureIn } from '../../problems/outage-kind.ts'
import type { ClusterAnswer } from './cluster-view.ts'

/**
 * Whether a replica's trouble is attributed to its store. Only starting or stopped replicas can have troubles of their
 * own.
 */
export function dependsOnStore({ role, trouble, troubleKind }: FragmentHealth): boolean {
  return role !== 'stopped' && (role !== 'starting' || storeFailureIn(trouble ?? '', troubleKind) !== undefined)
}

/** Extracts the failure of a node's first store from the node's trouble, where it has the prefix "the store: ". */
export const storeTroubleIn = (ofNode: string | null): string | undefined => /^the store: (.*)/.exec(ofNode ?? '')?.[1]

/** Maps the number of each suspect store to the reason for the doubt. Stores that are known to be down are left out. */
export function storeDoubts({ stores = [], members, fragments }: ClusterAnswer): Map<number, string> {
  const doubts = new Map<number, string>()
  const leaderless = new Set(fragments.flatMap(({ fragment, leader }) => (leader === null ? fragment : [])))
  const doubt = (store: ClusterAnswer['stores'][number] | undefined, reason?: string, kind?: string) => {
    // Lost data is no sign of an outage: it is certain and permanent.
    if (store?.trouble === null && reason && storeFailureIn(reason, kind) !== 'data') doubts.set(store.store, reason)
  }
  for (const { up, linkTrouble, trouble: ofNode, replicas } of members) {
    if (!up || linkTrouble) continue
    for (const { fragment, role, trouble, troubleKind } of replicas?.filter(dependsOnStore) ?? []) {
      const waits = role !== 'follower' && leaderless.has(fragment)
      const store = stores.find((one) => one.fragments.includes(fragment))
      doubt(store, trouble ?? (waits ? 'a write is not confirmed yet' : undefined), troubleKind)
    }
    doubt(
      stores[0],
      storeTroubleIn(ofNode),
      replicas?.find(({ troubleKind }) => troubleKind && troubleKind !== 'own')?.troubleKind
    )
  }
  return doubts
}
