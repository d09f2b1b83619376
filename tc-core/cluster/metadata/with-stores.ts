// Chooses the stores of new fragments. Every change of the cluster log passes through here, so code that adds a
// fragment need not know of stores.
import { type ClusterEffect, type ClusterState, FragmentAdded, FragmentsCreated } from './cluster-state.ts'
import { FragmentStored, StoreAdded } from './store-layout.ts'

/** Each fragment that has never existed goes to the store with the fewest. */
export function withStores({ stores }: ClusterState, effects: readonly ClusterEffect[]): readonly ClusterEffect[] {
  const counts = stores.counts(stores.known)
  let total = 0
  for (const effect of effects) {
    if (effect.type === StoreAdded.code) counts.push(0)
    if (effect.type === FragmentsCreated.code) total = Math.max(total, effect.count)
    if (effect.type === FragmentAdded.code) total = Math.max(total, effect.fragment + 1)
  }
  if (counts.length === 1) return effects
  const stored: ClusterEffect[] = []
  for (let fragment = stores.known; fragment < total; fragment++) {
    const store = counts.indexOf(Math.min(...counts))
    counts[store]!++
    stored.push({ type: FragmentStored.code, fragment, store })
  }
  return [...effects, ...stored]
}
