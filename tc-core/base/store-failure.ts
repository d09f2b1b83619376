// Why a store cannot be used. Each engine classifies its own errors, and the kind travels beside the text.
// Not in the storage port, because the console's type check reaches this file, and has no types of Node.js.

export const STORE_FAILURES = [
  'full',
  'login',
  'certificate',
  'read-only',
  'locked',
  'unreachable',
  // The store answers reads, but leaves writes unanswered.
  'no-writes',
  // A reply does not fit its request.
  'replies',
  // The store has lost data, or is not the store of this cluster.
  'data',
  'repair',
  // The store has answered with an error that is none of the above.
  'other'
] as const
export type StoreFailureKind = (typeof STORE_FAILURES)[number]

export interface StoreFailure {
  readonly kind: StoreFailureKind
  readonly message: string
}

export const NO_ANSWER: StoreFailure = { kind: 'unreachable', message: 'no answer' }

/** The fields of a health report. */
export function asTrouble(failure: StoreFailure | null): { trouble: string | null; troubleKind?: StoreFailureKind } {
  return failure ? { trouble: failure.message, troubleKind: failure.kind } : { trouble: null }
}

/** Begins the reason of an outage in which the store can still be read. */
export const NO_WRITES = 'it takes no writes'
/** Begins the reason of an outage during a roll call. */
export const BEING_REPAIRED = 'the store went back in time, and is being repaired'
