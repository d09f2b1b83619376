// Tells an outage of a store from a hiccup, and from the start of this process.
import type { StoreHealth } from '../../tc-core/cluster/stores/store-health.ts'
import type { StoreAnswers } from '../../tc-core/replica/common/store-answers.ts'

/** A store that has not answered for this long is down (ms). Shorter hiccups disturb nobody. */
const OUTAGE_MS = 2_000
/** A process that starts may wait this long for the store (ms). */
const START_MS = 15_000
const UNOPENED = { store: 0, url: '', fragments: [], members: [], spare: null, usedBytes: null, quotaBytes: null }

export interface StoreState {
  readonly answers: StoreAnswers
  /** When this process began to open the store, as performance.now(). */
  readonly since: number
  /** Why this process cannot work yet; null once it has opened the store. */
  starting(): string | null
}

export function withLastingTrouble(
  stores: readonly StoreHealth[],
  { answers, since, starting }: StoreState
): readonly StoreHealth[] {
  if (stores.length > 1) return stores
  const now = performance.now()
  const isDown = answers.silence(now) >= OUTAGE_MS
  const trouble = isDown ? answers.failure || 'no answer' : now - since >= START_MS ? starting() : null
  return [{ ...(stores[0] ?? UNOPENED), trouble: trouble ?? answers.writeTrouble(now) }]
}
