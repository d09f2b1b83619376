// Reads the log forward: the newest snapshot first, then all records up to the end.

import { SeataError } from '../base/errors.ts'
import { lastingCopy } from '../base/lasting-copy.ts'
import { isExpected } from '../storage/common/port.ts'
import { anchorOf, explainMissing, reportLoss } from './anchor.ts'
import { type LogContext, MAX_BATCH, type Position } from './context.ts'
import { keysBeyond, proveGap, refuseHiddenGap } from './gaps.ts'
import { loadSnapshot } from './load-snapshot.ts'
import { repairOf } from './log-repair.ts'
import { lossProofOf } from './loss-proof.ts'
import { decodeRecord, type Record, RecordKind } from './record.ts'
import { keeps } from './rules.ts'
import { readAll, retry } from './slot.ts'
import {
  chunksOf,
  decodeHint,
  decodeIndexes,
  encodeManifest,
  type Manifest,
  newestAcrossGaps,
  newestManifest
} from './snapshots.ts'
import { beginTerm, endOf, isForked, loadTerms } from './terms.ts'

/** How often a snapshot is loaded at most. That allows for a second failover of the store during its repair. */
const MAX_LOADS = 3

/**
 * Reads from the current position to the end of the log. Throws SEATA_RECORD_CORRUPT and SEATA_SNAPSHOT_CORRUPT.
 * @param confirmed the index of a record that another node has announced
 */
export async function catchUp(log: LogContext, confirmed = 0): Promise<void> {
  const { position, keys } = log
  const isStart = position.index === 0 && position.manifest === 0
  const snapshots = isStart ? await startFromHint(log) : []
  for (;;) {
    await readToFreeIndex(log)
    if (!keeps(log, 'no-gap')) return
    const later = [
      ...(isStart ? await keysBeyond(log, position.index) : []),
      ...(confirmed > position.index + 1 ? [keys.entry(confirmed)] : []),
      // If a manifest is lost, all records that its snapshot has replaced look like one long gap.
      ...snapshots.flatMap((index) => (index > position.index ? [keys.entry(index + 1), keys.chunk(index, 0)] : []))
    ]
    if (later.length === 0 || !(await crossGap(log, later))) return
  }
}

/** Reads a log from its start, and takes the first missing record for its end. */
export async function readBeforeGap(log: LogContext): Promise<void> {
  await startFromHint(log)
  await readToFreeIndex(log)
}

async function readToFreeIndex(log: LogContext): Promise<void> {
  while (await readOn(log)) await log.progress?.('log', log.position.index, null)
}

/**
 * Throws if the `later` keys prove a gap at the position, unless a snapshot covers it. True: the position has moved.
 */
export async function crossGap(log: LogContext, later: readonly string[]): Promise<boolean> {
  const { position, keys } = log
  const gap = await proveGap(log, position.index, later)
  if (!gap) return false
  const newer = await newestAcrossGaps(log, keys, position.manifest)
  if (!newer || newer.index <= position.index) throw gap
  return loadNewestSnapshot(log, newer)
}

/**
 * Loads the newest snapshot, if the hint leads to it. Resolves with the indexes at which the keys `hint` and `swept`
 * claim that snapshots exist.
 */
async function startFromHint(log: LogContext): Promise<number[]> {
  const { position, keys } = log
  const [hint, swept] = await readAll(log, [keys.hint, keys.swept])
  const { k, trimmed } = decodeHint(hint)
  const newest = k > 0 && (await newestManifest(log, keys, k - 1))
  if (newest) await loadNewestSnapshot(log, newest)
  if (trimmed <= position.snapshot) position.trimmed = trimmed
  return [...new Set([trimmed, decodeIndexes(swept)[0] ?? 0])]
}

/** Reads the next batch of records. False: the end is reached. */
export async function readOn(log: LogContext): Promise<boolean> {
  const { position, keys } = log
  const first = position.index + 1
  const next = position.manifest + 1
  const anchor = anchorOf(log)
  let names: string[] = []
  // Read the next manifest together with the records, never earlier. A record is genuine only if no snapshot covered
  // its index by then: late retries may rewrite trimmed indexes, and some engines bring deleted keys back.
  const values = await retry(log, async () => {
    names = Array.from({ length: position.batch }, (_, i) => keys.entry(first + i))
    position.batch = Math.max(1, position.batch >> 1)
    const found = await log.lane.getMany([...names, ...(anchor ? [anchor.key] : []), keys.manifest(next)])
    position.batch = Math.min(MAX_BATCH, names.length * 2)
    return found
  })
  const manifest = values.pop()
  const isAnchored = !anchor || isExpected(anchor, values.pop())
  const newer = manifest ? await newestManifest(log, keys, next - 1, manifest) : null
  const usesSnapshot = keeps(log, 'snapshot-wins') || !values[0]
  if (newer && newer.index > position.index && usesSnapshot) return loadNewestSnapshot(log, newer)
  if (newer && newer.index <= position.index) {
    // Read the records again: only the read that returns them can show that no further manifest covers them.
    noteManifest(log, newer)
    return true
  }
  if (!isAnchored && (newer?.index ?? position.snapshot) < anchor.trimmedAt) {
    log.journal?.doubt()
    // Without linearizable reads, a missing anchor proves nothing. A claim would find out more.
    if (lossProofOf(log) !== 'read') return false
    await explainMissing(log, anchor)
    return true
  }
  let read = 0
  const records: Record[] = []
  try {
    for (const [i, bytes] of values.entries()) {
      if (!bytes && keeps(log, 'stop-at-hole')) break
      if (!bytes) continue
      const record = decodeRecord(bytes, first + i, names[i]!)
      refuseHiddenGap(log, record)
      log.journal?.keep('record', keys, record.index, lastingCopy(bytes))
      if (passRecord(log, record)) records.push(record)
      read++
    }
  } finally {
    // This also runs if a record is damaged, because the position has already passed the records before it.
    if (log.machine.applyAll && records.length > 1) log.machine.applyAll(records)
    else for (const record of records) log.machine.apply(record)
  }
  return read === names.length
}

/** Applies the record at the next index. */
export function applyRecord(log: LogContext, record: Record): void {
  if (passRecord(log, record)) log.machine.apply(record)
}

/**
 * Moves behind the record, and returns whether to apply it. One with a lower term than one seen before is from a
 * deposed leader and is ignored.
 */
export function passRecord(log: LogContext, record: Record): boolean {
  const { position } = log
  advance(position, record)
  if (record.kind === RecordKind.Lead) position.leads.push(record.index)
  if (record.term < position.term && keeps(log, 'stale-skipped')) return false
  if (record.term > position.term) beginTerm(position, record)
  return record.kind !== RecordKind.Seal
}

/** Moves the position to a record that is in the log, like every earlier one. */
export function advance(position: Position, { kind, index, term, writer, payload }: Record): void {
  position.index = index
  position.last = { kind, index, term, writer }
  const isBarrier = kind === RecordKind.Barrier
  if (isBarrier) position.barriers.push(index)
  position.records = isBarrier ? 0 : position.records + 1
  position.bytes = isBarrier ? 0 : position.bytes + payload.length
}

export function noteManifest(log: LogContext, manifest: Manifest): void {
  const { position } = log
  position.manifestBytes = encodeManifest(manifest)
  log.journal?.keep('manifest', log.keys, manifest.k, position.manifestBytes)
  position.manifest = manifest.k
  position.snapshot = manifest.index
  position.chunks = chunksOf(manifest)
  position.base = manifest.delta?.base.index ?? 0
  if (!position.barriers.includes(manifest.index)) position.barriers.push(manifest.index)
  if (position.base > 0 && !position.bases.includes(position.base)) position.bases = [...position.bases, position.base]
}

/**
 * Loads a snapshot. If a failover of the store loses it meanwhile, this waits for the store's repair and loads it
 * again.
 */
async function loadRepaired(log: LogContext, manifest: Manifest): Promise<boolean> {
  const journal = repairOf(log)?.journal
  journal?.keep('manifest', log.keys, manifest.k, encodeManifest(manifest))
  for (let loads = 1; !(await loadSnapshot(log, manifest)); loads++) {
    if (!journal || loads === MAX_LOADS || (await newestManifest(log, log.keys, manifest.k))) return false
    await journal.lookForLoss()
  }
  return true
}

async function loadNewestSnapshot(log: LogContext, newest: Manifest): Promise<boolean> {
  let manifest = newest
  log.position.dropped = endOf(log.position)
  // The first chunk replaces the previous state, and other nodes read from the position how much this replica has.
  log.position.index = 0
  while (!(await loadRepaired(log, manifest))) {
    // The snapshot was replaced while it was being read. No record may be applied to an incomplete state.
    const newer = await newestAcrossGaps(log, log.keys, manifest.k)
    if (!newer)
      throw new SeataError('SEATA_SNAPSHOT_CORRUPT', [log.keys.chunk(manifest.index, 0), 'chunks are missing'])
    manifest = newer
  }
  const { index, term } = manifest
  const terms = await loadTerms(log, index)
  if (isForked({ terms }, log.position.dropped))
    throw reportLoss(log, `${log.keys.manifest(manifest.k)} lacks record ${log.position.dropped.index} of this node`)
  Object.assign(log.position, { index, last: null, term, terms, records: 0, bytes: 0, from: index, barriers: [index] })
  noteManifest(log, manifest)
  return true
}
