// Reads what a store still has of a fragment's log: the state before the first damage, and the intact records behind
// it.
import type { LogAccess } from '../../replication/context.ts'
import { evidenceOf, unlessDamaged } from '../../replication/damage.ts'
import { findLastAcrossGaps } from '../../replication/last-key.ts'
import { decodeRecord, type Record } from '../../replication/record.ts'
import { readAll } from '../../replication/slot.ts'
import { intactManifest, readHint, readSwept } from '../../replication/snapshots.ts'
import { readState, readStateBeforeGap, type StoredState } from '../stored-state.ts'
import { type Remains, readRemains } from './remains.ts'

/** After a loss of the newest writes, up to this many records may still have been on their way: see late-records.ts. */
const LATE_RECORDS = 2

export interface KeptFragment extends Remains {
  readonly stored: StoredState
  /** Null if the log is whole, or has only late records behind its end. */
  readonly damage: string | null
  /** The highest index, term and manifest number that a new log has to exceed, besides the indexes in `records`. */
  readonly end: number
  readonly term: number
  readonly manifest: number
}

/**
 * The newest state that can be read without a gap. Its `damage` is that of the whole log, and `isGap` says whether that
 * damage is a gap.
 */
async function readKeptState(log: LogAccess, fragment: number): Promise<StoredState & { isGap: boolean }> {
  const whole = await readState(log, fragment)
  if (!whole.damage) return { ...whole, isGap: false }
  const before = await readStateBeforeGap(log, fragment)
  if (whole.index > before.index) return { ...whole, isGap: false }
  return { ...before, damage: whole.damage, isGap: before.damage === null }
}

/** @param mayHaveLateRecords processes have reported that the store lost its newest writes */
export async function readKept(log: LogAccess, fragment: number, mayHaveLateRecords: boolean): Promise<KeptFragment> {
  const stored = await readKeptState(log, fragment)
  const whole = { stored, damage: null, end: stored.index, term: stored.term, manifest: stored.manifest }
  if (!stored.damage) return { ...whole, records: [], damaged: [] }
  const last = await findLastAcrossGaps(log, (k) => log.keys.manifest(k), 0)
  const manifest = last && intactManifest(last.n, last.bytes)
  const snapshots = [manifest?.index ?? 0, ...(await hintedSnapshots(log))]
  const { records: behind, damaged } = await readRemains(log, stored.index, snapshots)
  const records = [...(await skippedLast(log, stored)), ...behind]
  const term = records.reduce(
    (highest, { term }) => Math.max(highest, term),
    Math.max(stored.term, manifest?.term ?? 0)
  )
  if (mayHaveLateRecords && stored.isGap && behind.length + damaged.length <= LATE_RECORDS)
    return { ...whole, term, records, damaged }
  return {
    stored,
    damage: evidenceOf(stored.damage),
    records,
    damaged,
    end: Math.max(stored.index + 1, ...snapshots),
    term,
    manifest: Math.max(stored.manifest, last?.n ?? 0)
  }
}

/**
 * If an earlier version has claimed the lead in a gap, the last record that was read was skipped, although it counts.
 */
async function skippedLast(log: LogAccess, { index, term }: StoredState): Promise<Record[]> {
  const [bytes] = await readAll(log, [log.keys.entry(index)])
  const record = bytes && unlessDamaged(() => decodeRecord(bytes, index, ''))
  return record && record.term < term ? [record] : []
}

/**
 * The snapshots that the hints name. Hints have no checksum, so one counts only if a record or chunk is where it
 * points.
 */
async function hintedSnapshots(log: LogAccess): Promise<number[]> {
  const { keys } = log
  const found: number[] = []
  for (const index of [(await readHint(log, keys)).trimmed, (await readSwept(log, keys)).index])
    if ((await readAll(log, [keys.entry(index + 1), keys.chunk(index, 0)])).some(Boolean)) found.push(index)
  return found
}
