// The kind of a store's failure, as another process reports it.
import { STORE_FAILURES, type StoreFailureKind } from '../../tc-core/base/store-failure.ts'

/** Returns undefined if the trouble is no failure of the store. */
export function storeFailureOf(kind: unknown): StoreFailureKind | undefined {
  if (kind === undefined || kind === 'own') return undefined
  // A later version may have more kinds.
  return STORE_FAILURES.find((one) => one === kind) ?? 'other'
}

export function outageOf(kind: unknown): StoreFailureKind {
  return storeFailureOf(kind) ?? 'unreachable'
}
