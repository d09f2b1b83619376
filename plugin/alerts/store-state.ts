// Treats a start that waits long for its store as an outage, although the process has no health report of that store
// yet.
import { type StoreHealth, UNOPENED } from '../../tc-core/cluster/stores/store-health.ts'

/** A process that starts may wait this long for the store (ms). */
const START_MS = 15_000

export interface StoreState {
  /** When this process began to open the store, as performance.now(). */
  readonly since: number
  /** Why this process cannot work yet; null once it has opened the store. */
  starting(): string | null
}

export function withStart(stores: readonly StoreHealth[], { since, starting }: StoreState): readonly StoreHealth[] {
  const [first = UNOPENED] = stores
  const reason = stores.length > 1 ? null : starting()
  if (reason === null) return stores
  // During the start, ignore an unreachable store, which may be starting too. Any other failure needs a person at once.
  if (performance.now() - since < START_MS) return first.troubleKind === 'unreachable' ? [] : stores
  return first.trouble ? stores : [{ ...first, trouble: reason, troubleKind: 'unreachable' }]
}
