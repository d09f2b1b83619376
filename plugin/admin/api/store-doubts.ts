// A store counts as down only after two seconds. Its replicas notice sooner, and must not be blamed meanwhile.
import type { FragmentHealth } from '../../../tc-core/replica/common/fragment-health.ts'
import { storeFailureIn } from '../../problems/outage-kind.ts'
import type { ClusterAnswer } from './cluster-view.ts'

/** Only replicas that start or have stopped can have troubles of their own. */
export function dependsOnStore({ role, trouble, troubleKind }: FragmentHealth): boolean {
  return role !== 'stopped' && (role !== 'starting' || storeFailureIn(trouble ?? '', troubleKind) !== undefined)
}

/** A node passes a failure of its first store on with this prefix. */
export const storeTroubleIn = (ofNode: string | null): string | undefined => /^the store: (.*)/.exec(ofNode ?? '')?.[1]

/** By the number of each store that is not known to be down: why it may be. */
export function storeDoubts({ stores = [], members, fragments }: ClusterAnswer): Map<number, string> {
  const doubts = new Map<number, string>()
  const leaderless = new Set(fragments.flatMap(({ fragment, leader }) => (leader === null ? fragment : [])))
  const doubt = (store: ClusterAnswer['stores'][number] | undefined, reason?: string, kind?: string) => {
    // Lost data is certain, and does not pass.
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
