// The parameter `durable` of a store's URL.

/**
 * `no` accepts a store that one crash can rewind. `yes`: the store keeps its writes in a way that we cannot see. That
 * answers for hidden settings, and for a server that flushes no file itself, but never for a log that is flushed late.
 */
export type Durable = 'yes' | 'no' | undefined

/** Throws an error that names the allowed values. */
export function parseDurable(written: string | null | undefined): Durable {
  if (written === null || written === undefined) return undefined
  if (written === 'yes' || written === 'no') return written
  throw new Error('durable is yes or no')
}
