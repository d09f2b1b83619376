// What a log does only if its store can be repaired after a failover, as an SQL store can. The repair itself is in
// node/store-repair/. It begins when the journal is in doubt.
import type { LogAccess } from './context.ts'
import type { Journal } from './journal.ts'

export interface LogRepair {
  /** The log's journal, for the values that are kept only to put them back. */
  readonly journal: Journal | undefined
  /** Puts the journal in doubt unless the store shows this confirmed key. Never rejects. */
  expect(key: string): Promise<void>
  /** Whether a failover has lost this confirmed value. The answer is never stale. Rejects with StorageError. */
  hasLost(key: string, bytes: Buffer): Promise<boolean>
}

/** Null if the store cannot be repaired. Ask at each use, because that is known only once the store is open. */
export function repairOf({ storage, journal }: Pick<LogAccess, 'storage' | 'journal'>): LogRepair | null {
  const { primary } = storage.profile
  if (!primary) return null
  return {
    journal,
    async expect(key) {
      const [value] = await primary.read([key], 1).catch(() => [])
      if (!value) journal?.doubt()
    },
    async hasLost(key, bytes) {
      const [value] = await primary.read([key])
      return !value?.equals(bytes)
    }
  }
}
