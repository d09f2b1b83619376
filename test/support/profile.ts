// Stores with another profile than that of their engine.
import { NO_PROMISES, type Storage, type StoreProfile } from '../../tc-core/storage/common/port.ts'

export function withProfile(storage: Storage, changes: Partial<StoreProfile>): Storage {
  return { ...storage, profile: { ...storage.profile, ...changes } }
}

/** What a log needs of a store beside its lane. By default, that store is on the network, and its reads may be stale. */
export function storeWith(changes: Partial<StoreProfile> = {}): { profile: StoreProfile } {
  return { profile: { ...NO_PROMISES, ...changes } }
}
