// The kind of a store's failure, as a process of any version reports it.
import { BEING_REPAIRED, NO_WRITES, STORE_FAILURES, type StoreFailureKind } from '../../tc-core/base/store-failure.ts'

/**
 * Processes before version 0.9 send no kind, so it is recognized from their messages. This list therefore never grows.
 */
const EARLIER_SENTENCES: readonly (readonly [StoreFailureKind, RegExp])[] = [
  ['data', /has lost data|has moved|must not be used|should have the id/],
  ['repair', new RegExp(BEING_REPAIRED)],
  ['full', /\bOOM\b|space exceeded|No space left|ENOSPC|(disk|database|table '.*') is full|disk full|MDB_MAP_FULL/i],
  ['login', /WRONGPASS|NOAUTH|authentication failed|Access denied for user|invalid password/i],
  ['read-only', /READONLY|read-only/],
  ['no-writes', new RegExp(NO_WRITES)],
  ['unreachable', /ECONN|not done within/]
]

/** Classifies a trouble as a failure of the store. Returns undefined if nothing points to the store. */
export function storeFailureIn(text: string, kind: unknown): StoreFailureKind | undefined {
  if (kind === undefined) return EARLIER_SENTENCES.find(([, words]) => words.test(text))?.[0]
  // A later version may have more kinds.
  return kind === 'own' ? undefined : (STORE_FAILURES.find((one) => one === kind) ?? 'other')
}

export function outageOf(text: string, kind: unknown): StoreFailureKind {
  return storeFailureIn(text, kind) ?? 'unreachable'
}
