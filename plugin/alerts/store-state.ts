// A start that waits for its store for long is an outage, although the process has no health of that store yet.
import type { StoreHealth } from '../../tc-core/cluster/stores/store-health.ts'

/** A process that starts may wait this long for the store (ms). */
const START_MS = 15_000
const UNOPENED = { store: 0, url: '', fragments: [], members: [], spare: null, usedBytes: null, quotaBytes: null }

export interface StoreState {
  /** When this process began to open the store, as performance.now(). */
  readonly since: number
  /** Why this process cannot work yet; null once it has opened the store. */
  starting(): string | null
}

export function withStart(stores: readonly StoreHealth[], { since, starting }: StoreState): readonly StoreHealth[] {
  if (stores.length > 1 || stores[0]?.trouble || performance.now() - since < START_MS) return stores
  return [{ ...(stores[0] ?? UNOPENED), trouble: starting() }]
}
