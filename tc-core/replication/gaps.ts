// Tells a gap in a log from its end. A record is written only after the one before it is confirmed, and deleted only
// after a manifest covers it. So a later record proves that a missing one is lost, unless there is such a manifest.

import { SeataError } from '../base/errors.ts'
import type { LogAccess, LogContext } from './context.ts'
import { unlessDamaged } from './damage.ts'
import type { Keys } from './keys.ts'
import { findNext } from './last-key.ts'
import { decodeRecord, indexOf, MIN_BYTES, type Record } from './record.ts'
import { readAll, retry, type SlotOptions } from './slot.ts'
import { intactManifest } from './snapshots.ts'

/** Returns the key of some record behind the free index after `end`, or an empty list if the log seems to end there. */
export async function keysBeyond(log: LogAccess & { readonly inflight?: number }, end: number): Promise<string[]> {
  const { later, misplaced } = await search(log, end, end + (log.inflight ?? 1))
  if (misplaced.length > 0 && log.position) log.position.needsRepair = true
  return later
}

/** Deletes old records that a damaged key has moved behind the end of the log, before an append meets them. */
export async function deleteMisplaced(log: LogContext): Promise<void> {
  const { snapshot, index } = log.position
  const { misplaced } = await search(log, snapshot, index + log.window)
  if (misplaced.length > 0) await retry(log, () => log.lane.delete(misplaced))
}

/**
 * Finds the first record after `from`. Keys that hold an old record (up to index `known`) prove nothing, and are
 * returned as `misplaced`.
 */
async function search(log: LogAccess, known: number, from: number): Promise<{ later: string[]; misplaced: string[] }> {
  const entry = (n: number) => log.keys.entry(n)
  const misplaced: string[] = []
  for (let next = await findNext(log, entry, from); next !== null; next = await findNext(log, entry, next)) {
    // If the very next key exists, a leader is usually just appending. That common case must not cost another read.
    const [bytes] = next > from + 1 ? await readAll(log, [entry(next)]) : []
    const record = bytes && bytes.length > MIN_BYTES && unlessDamaged(() => decodeRecord(bytes, indexOf(bytes), ''))
    if (!record || record.index > known) return { later: [entry(next)], misplaced }
    misplaced.push(entry(next))
  }
  return { later: [], misplaced }
}

/**
 * Versions before 0.11 take a gap for the end, and claim the lead there. Then a deposed leader seems to have written
 * more than can have been in flight.
 */
export function refuseHiddenGap({ position, window, keys }: LogContext, record: Record): void {
  const lead = position.terms.at(-1)
  if (lead && record.term < lead.term && record.index >= lead.index + window) {
    const why = `it has replaced a missing record, because the older ${keys.entry(record.index)} follows it`
    throw new SeataError('SEATA_RECORD_CORRUPT', [keys.entry(lead.index), why])
  }
}

/**
 * The error for a gap after the record `end`. Null: that is not proved, and the log may just have grown or been
 * trimmed.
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

/** A log that was ever used has at least one of these keys. */
export const firstKeysOf = (keys: Keys): string[] => [keys.entry(1), keys.manifest(1), keys.hint]

/** Some key of a fragment's log; undefined if the log was never used. */
export async function firstKeyOf(log: SlotOptions, keys: Keys): Promise<string | undefined> {
  const names = firstKeysOf(keys)
  const values = await readAll(log, names)
  return names.find((_, i) => values[i])
}

/**
 * Describes the evidence for a lost store id. The id follows from the cluster log, so the text names that log's first
 * key.
 */
export function lostId(keys: Keys, id: string): string {
  return `it no longer has the id ${id} in the log that begins at ${keys.entry(1)}`
}
