// Tells a gap in a log from its end. A record is written only after the one before it is confirmed, and deleted only
// after a manifest covers it. So a later record proves that a missing one is lost, unless there is such a manifest.
import { SeataError } from '../base/errors.ts'
import type { LogAccess } from './context.ts'
import type { Keys } from './keys.ts'
import { findNext } from './last-key.ts'
import { readAll, retry, type SlotOptions } from './slot.ts'
import { intactManifest } from './snapshots.ts'

/** The key of some record behind the free index after `end`; none if the log seems to end there. */
export async function keysBeyond(log: LogAccess & { readonly inflight?: number }, end: number): Promise<string[]> {
  const next = await findNext(log, (n) => log.keys.entry(n), end + (log.inflight ?? 1))
  return next === null ? [] : [log.keys.entry(next)]
}

/**
 * The error for a gap after the record `end`. Null: that is not proved, and the log may just have grown or been trimmed.
 * @param later keys that are written only after the record that follows `end`
 */
export async function proveGap(log: LogAccess, end: number, later: readonly string[]): Promise<SeataError | null> {
  if (later.length === 0) return null
  const { keys, lane, position } = log
  const missing = keys.entry(end + 1)
  const cover = position && keys.manifest(position.manifest + 1)
  // In one read, because even a stale read that shows a later key shows everything that was written before that key.
  const values = await retry(log, () => lane.getMany([...later, missing, ...(cover ? [cover] : [])]))
  const [record, manifest] = values.slice(later.length)
  const witness = later.find((_, i) => values[i])
  return witness && !record && !intactManifest(0, manifest) ? missingRecord(missing, witness) : null
}

export function missingRecord(key: string, witness: string): SeataError {
  return new SeataError('SEATA_RECORD_CORRUPT', [key, `it is missing, although the later ${witness} exists`])
}

/** Some key of a fragment's log; undefined if the log was never used. */
export async function firstKeyOf(log: SlotOptions, keys: Keys): Promise<string | undefined> {
  const names = [keys.entry(1), keys.manifest(1), keys.hint]
  const values = await readAll(log, names)
  return names.find((_, i) => values[i])
}
