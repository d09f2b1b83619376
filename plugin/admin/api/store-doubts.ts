// A store counts as down only after two seconds. Its replicas notice sooner, and must not be blamed meanwhile.
import { outageOf } from '../../problems/advice.ts'
import type { ClusterAnswer } from './cluster-view.ts'

const isOfStore = (trouble: string) => outageOf(trouble) !== 'silence' || /ECONN|not done within/.test(trouble)

/** By the number of each store that is not known to be down: why it may be. */
export function storeDoubts({ stores = [], members, fragments }: ClusterAnswer): Map<number, string> {
  const doubts = new Map<number, string>()
  const leaderless = new Set(fragments.flatMap(({ fragment, leader }) => (leader === null ? fragment : [])))
  const doubt = (store: ClusterAnswer['stores'][number] | undefined, reason: string | undefined) => {
    // Lost data is certain, and does not pass.
    if (store?.trouble === null && reason && outageOf(reason) !== 'data') doubts.set(store.store, reason)
  }
  for (const { up, linkTrouble, trouble: ofNode, replicas } of members) {
    if (!up || linkTrouble) continue
    for (const { fragment, role, trouble } of replicas ?? []) {
      // Only these can have troubles of their own.
      if (role === 'stopped' || (role === 'starting' && !isOfStore(trouble ?? ''))) continue
      const waits = role !== 'follower' && leaderless.has(fragment)
      const store = stores.find((one) => one.fragments.includes(fragment))
      doubt(store, trouble ?? (waits ? 'a write is not confirmed yet' : undefined))
    }
    doubt(stores[0], /^the store: (.*)/.exec(ofNode ?? '')?.[1])
  }
  return doubts
}
