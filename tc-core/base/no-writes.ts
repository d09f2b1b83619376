// Not in the storage port, because the console's type check reaches this file, and has no types of Node.js.

/** Begins the reason of an outage in which the store can still be read. */
export const NO_WRITES = 'it takes no writes'
/** Begins the reason of an outage during a roll call. */
export const BEING_REPAIRED = 'the store went back in time, and is being repaired'
