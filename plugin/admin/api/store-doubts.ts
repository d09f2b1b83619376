// Finds stores that are probably failing. A store counts as down only after two seconds, but the replicas that use it
// notice sooner, and must not be blamed meanwhile.
import type { FragmentHealth } from '../../../tc-core/replica/common/fragment-health.ts'
import { storeFailureOf } from '../../problems/outage-kind.ts'
import type { ClusterAnswer } from './cluster-view.ts'

/**
 * Whether a replica's trouble is attributed to its store. Only starting or stopped replicas can have troubles of their
 * own.
 */
export function dependsOnStore({ role, troubleKind }: FragmentHealth): boolean {
  return role !== 'stopped' && (role !== 'starting' || storeFailureOf(troubleKind) !== undefined)
}

/** Extracts the failure of a node's first store from the node's trouble, where it has the prefix "the store: ". */
export const storeTroubleIn = (ofNode: string | null): string | undefined => /^the store: (.*)/.exec(ofNode ?? '')?.[1]

/** A node's own trouble comes without a kind. These are its texts for the kind `data`. */
const OF_DATA = /has lost data|has moved|must not be used|should have the id/

/** Maps the number of each suspect store to the reason for the doubt. Stores that are known to be down are left out. */
export function storeDoubts({ stores, members, fragments }: ClusterAnswer): Map<number, string> {
  const doubts = new Map<number, string>()
  const leaderless = new Set(fragments.flatMap(({ fragment, leader }) => (leader === null ? fragment : [])))
  const doubt = (store: ClusterAnswer['stores'][number] | undefined, reason?: string, kind?: string) => {
    // Lost data is no sign of an outage: it is certain and permanent.
    if (store?.trouble === null && reason && kind !== 'data') doubts.set(store.store, reason)
  }
  for (const { up, linkTrouble, trouble: ofNode, replicas } of members) {
    if (!up || linkTrouble) continue
    for (const { fragment, role, trouble, troubleKind } of replicas?.filter(dependsOnStore) ?? []) {
      const waits = role !== 'follower' && leaderless.has(fragment)
      const store = stores.find((one) => one.fragments.includes(fragment))
      doubt(store, trouble ?? (waits ? 'a write is not confirmed yet' : undefined), troubleKind)
    }
    const reason = storeTroubleIn(ofNode)
    const kind = replicas?.find(({ troubleKind }) => storeFailureOf(troubleKind))?.troubleKind
    doubt(stores[0], reason, kind ?? (OF_DATA.test(reason ?? '') ? 'data' : undefined))
  }
  return doubts
}
