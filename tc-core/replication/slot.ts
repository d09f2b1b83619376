// Writes one index of the log. The outcome is written, taken by another writer, or unknown, which is retried until it
// is one of the other two.

import { SeataError } from '../base/errors.ts'
import { backoff } from '../base/timing.ts'
import { type Expected, type Lane, StorageError, ValueMissing, ValueTooLarge } from '../storage/common/port.ts'

export type SlotOutcome =
  /** `wasRetried`: an earlier attempt may still be on its way, see late-writes.ts. */
  | { readonly kind: 'written'; readonly wasRetried: boolean }
  /** Another writer's bytes are there. */
  | { readonly kind: 'taken'; readonly bytes: Buffer }
  /** Another writer's bytes were there, and are trimmed by now. */
  | { readonly kind: 'gone' }

export interface SlotOptions {
  readonly lane: Lane
  sleep(ms: number): Promise<void>
  /** Receives every error, and `null` when the store works again. */
  onTrouble(error: StorageError | null): void
  /** True ends the retries with {@link Abandoned}. */
  abandoned(): boolean
}

/** The writer gave up, because it was deposed or is closing. Whether the bytes are in the log is unknown. */
export class Abandoned extends Error {}

export const RETRY_MIN_MS = 5
const RETRY_MAX_MS = 100
/**
 * Reads may lag behind the write that took the key: read this many times before concluding that the value was deleted.
 */
const MAX_READS = 3

/**
 * Writes `bytes` at `key` unless another value is there. An unknown outcome is retried with the same key and the same
 * bytes. Throws ValueMissing.
 */
export async function writeSlot(
  options: SlotOptions,
  key: string,
  bytes: Buffer,
  after?: Expected
): Promise<SlotOutcome> {
  let attempts = 0
  const isNew = await retry(options, () => {
    attempts++
    return options.lane.setIfAbsent(key, bytes, after)
  })
  if (isNew) return { kind: 'written', wasRetried: attempts > 1 }
  for (let reads = 0; reads < MAX_READS; reads++) {
    if (reads > 0) await options.sleep(RETRY_MIN_MS)
    const there = await retry(options, () => options.lane.get(key))
    if (there) return there.equals(bytes) ? { kind: 'written', wasRetried: true } : { kind: 'taken', bytes: there }
  }
  return { kind: 'gone' }
}

/**
 * Reads the values of any number of keys. After a failed read, fewer are read at once: the read may have been too large
 * for its timeout, and would fail forever.
 */
export async function readAll(options: SlotOptions, keys: readonly string[]): Promise<(Buffer | null)[]> {
  const values: (Buffer | null)[] = []
  let next = keys.length
  while (values.length < keys.length) {
    const found = await retry(options, () => {
      const width = next
      next = Math.max(1, width >> 1)
      return options.lane.getMany(keys.slice(values.length, values.length + width))
    })
    next = found.length
    for (const value of found) values.push(value)
  }
  return values
}

/**
 * Retries an operation until it succeeds, with growing pauses. Throws SEATA_VALUE_TOO_LARGE and ValueMissing, because a
 * retry would fail forever.
 */
export async function retry<T>(options: SlotOptions, operation: () => Promise<T>): Promise<T> {
  for (let failures = 1; ; failures++) {
    try {
      const result = await operation()
      options.onTrouble(null)
      return result
    } catch (error) {
      if (error instanceof ValueTooLarge) throw new SeataError('SEATA_VALUE_TOO_LARGE', [error.message], error)
      if (!(error instanceof StorageError) || error instanceof ValueMissing) throw error
      options.onTrouble(error)
    }
    await options.sleep(backoff(failures, RETRY_MIN_MS, RETRY_MAX_MS))
    if (options.abandoned()) throw new Abandoned()
  }
}
