// Saves a snapshot, and trims the log. The leader first appends a barrier record, and the snapshot is the state after
// that record. The order of the further steps makes a crash harmless at any point:
//
//   step                                        if the leader dies after it
//   1. write the chunks, one after the other    no reader uses them, and a later sweep deletes them (chunk-sweep.ts)
//   2. add the manifest to the chain            the snapshot is valid, and readers ignore the records that it covers
//   3. delete these records, and older chunks   the next leader repeats the trim
//   4. save the hint (snapshots.ts)             nothing is left to do; an outdated hint only makes searches longer
//
// What must stay true (see rules.ts):
// - A manifest is added only behind one of an older state, so the last in the chain is the newest. A deposed leader
//   that finds a newer snapshot there writes no manifest.
// - Each chunk is anchored in the one before, and the manifest in the last chunk. So a manifest names no lost chunk.
// - Each deletion first checks that the store still has the manifest. Only an SQL store does that atomically; another
//   may lose the manifest just after the check. So if the store can lose writes, the leader appends a record between
//   steps 2 and 3, whose loss the nodes notice (replica/leader/snapshotter.ts).
// - Lead records are never trimmed, so that an outdated leader finds its next index taken.
// - The chunks of a full snapshot stay as long as the newest snapshot is a delta of it (delta.ts).

import { crc32 } from 'node:zlib'
import { invariant } from '../base/invariant.ts'
import { lastingCopy } from '../base/lasting-copy.ts'
import { type Anchor, chunkAnchor, confirmAnchor, snapshotAnchor, writeAnchored } from './anchor.ts'
import { deleteChunks, sweep } from './chunk-sweep.ts'
import type { LogContext } from './context.ts'
import { type Range, writeRanges } from './delta.ts'
import { noteManifest } from './follow.ts'
import { confirmSnapshot, retryBelowSnapshot } from './known-snapshot.ts'
import { repairOf } from './log-repair.ts'
import { AT_ONCE, type Pace } from './pace.ts'
import { decodeRecord, RecordKind } from './record.ts'
import { keeps } from './rules.ts'
import { Abandoned, readAll, retry } from './slot.ts'
import {
  type Chunks,
  chunksOf,
  encodeHint,
  encodeManifest,
  intactManifest,
  type Manifest,
  newestAcrossGaps,
  readHint
} from './snapshots.ts'
import { saveTerms } from './terms.ts'

/** Records that are deleted at once. Appends wait meanwhile. Over a network, a call costs more than its keys. */
const TRIM_BATCH = { embedded: 32, remote: 128 }
const TRIM_PAUSE_MS = 2
/** The progress is saved after this many batches of deletions, so that the next leader does not start over. */
const HINT_EVERY = 32
/** The share of a trim's progress that deleting the records accounts for. The rest is for deleting the chunks. */
const RECORDS_SHARE = 0.8
/** Records that are looked at in one go when a new leader searches for lead records. */
const LOOK_BATCH = 128
const RETRY_MS = 5
/** Each check reads a whole chunk, so the middle of a longer run of retried chunks is left out. */
const MAX_CHUNK_CHECKS = 6

/** A snapshot in progress. Its chunks are made in order, when they are requested. */
export interface SnapshotSource {
  next(): Promise<Buffer | null> | Buffer | null
  /**
   * Set only for a delta. `base` is the last full snapshot that this leader has saved. The ranges are complete after
   * the last chunk.
   */
  readonly delta?: { readonly base: Chunks; readonly ranges: readonly Range[] } | undefined
}

/**
 * Saves the state after record `index` and adds it to the chain of snapshots. Only the leader that wrote this record
 * does so. Null: a newer snapshot exists.
 */
export async function saveSnapshot(
  log: LogContext,
  index: number,
  term: number,
  source: SnapshotSource,
  pace: Pace = AT_ONCE
): Promise<Manifest | null> {
  invariant(index <= log.position.index, 'a snapshot is saved only after its record is confirmed', index)
  const writer = new ChunkWriter(log, index, pace)
  const own = await writer.write(() => source.next())
  let content: Omit<Manifest, 'k'> = { index, term, ...own }
  if (source.delta) {
    const ranges = writeRanges(source.delta.ranges)
    const table = await writer.write(() => ranges.next().value ?? null)
    content = { ...content, delta: { base: source.delta.base, table } }
  }
  const manifest = await pace(() => saveManifest(log, content, writer.anchor))
  // The manifest was anchored only in the last chunk. Nothing is trimmed before this check.
  if (manifest && writer.hasRetriedLast) await writer.confirm()
  return manifest
}

async function saveManifest(log: LogContext, content: Omit<Manifest, 'k'>, anchor?: Anchor): Promise<Manifest | null> {
  const { index } = content
  // An unnoticed failover of the store may have lost records, and the manifest would hide that loss.
  const repair = repairOf(log)
  if (repair) await repair.expect(log.keys.entry(index))
  await saveTerms(log)
  if (!keeps(log, 'manifest-first')) await deleteRecords(log, index)
  const { position, keys } = log
  let damaged = 0
  while (position.snapshot < index || !keeps(log, 'chain-rises')) {
    const manifest = { k: Math.max(position.manifest, damaged) + 1, ...content }
    const outcome = await writeAnchored(log, keys.manifest(manifest.k), encodeManifest(manifest), anchor)
    if (outcome.kind === 'written') {
      noteManifest(log, manifest)
      position.hasRetriedManifest = outcome.wasRetried
      return manifest
    }
    if (outcome.kind === 'taken' && !intactManifest(manifest.k, outcome.bytes)) damaged = manifest.k
    // An earlier leader's manifest already has this number. A replica that receives its records over links has not read
    // it yet.
    await learnManifests(log)
    // The read may not show that manifest yet.
    if (position.manifest < manifest.k) await log.sleep(RETRY_MS)
    if (log.abandoned()) throw new Abandoned()
  }
  if (position.snapshot > index) await deleteChunks(log, index, chunksOf(content))
  return null
}

/**
 * Writes the chunks of one snapshot. Each is anchored in the one before, so no manifest names a chunk that the store
 * has lost meanwhile.
 */
class ChunkWriter {
  readonly #log: LogContext
  readonly #index: number
  readonly #pace: Pace
  #written = 0
  /**
   * The checks to run after the next write: one for each of the last chunks, back to one that was not retried (see
   * late-writes.ts).
   */
  #checks: (() => Promise<void>)[]
  anchor: Anchor | undefined

  constructor(log: LogContext, index: number, pace: Pace) {
    this.#log = log
    this.#pace = pace
    this.#index = index
    this.anchor = snapshotAnchor(log)
    this.#checks = [() => confirmSnapshot(log)]
  }

  async write(next: SnapshotSource['next']): Promise<Omit<Chunks, 'index'>> {
    const log = this.#log
    const first = this.#written
    let checksum = 0
    for (let chunk = await next(); chunk; chunk = await next()) {
      const key = log.keys.chunk(this.#index, this.#written++)
      const bytes = chunk
      checksum = crc32(bytes, checksum)
      let attempts = 0
      await this.#pace(async () => {
        await retry(log, () => {
          attempts++
          return log.lane.set(key, bytes)
        })
        await this.confirm()
      })
      repairOf(log)?.journal?.keep('chunk', log.keys, this.#written - 1, lastingCopy(bytes), this.#index)
      const anchor = (this.anchor = chunkAnchor(key, bytes, this.#index))
      if (attempts === 1 || !keeps(log, 'late-copy')) this.#checks = []
      if (this.#checks.length === MAX_CHUNK_CHECKS) this.#checks.splice(1, 1)
      this.#checks.push(() => confirmAnchor(log, anchor))
      if (log.abandoned()) throw new Abandoned()
    }
    return { chunks: this.#written - first, checksum }
  }

  get hasRetriedLast(): boolean {
    return this.#checks.length > 1
  }

  async confirm(): Promise<void> {
    for (const check of this.#checks) await retry(this.#log, check)
  }
}

/** Looks up the newest snapshot. */
export async function learnManifests(log: LogContext): Promise<void> {
  const newer = await newestAcrossGaps(log, log.keys, log.position.manifest)
  if (newer) noteManifest(log, newer)
}

/**
 * Deletes what the newest snapshot covers: all records up to it except lead records, and the chunks of earlier
 * snapshots. Repeating this after an interrupted trim is harmless.
 */
export async function trim(log: LogContext, pace: Pace = AT_ONCE): Promise<void> {
  const { position } = log
  // A replica does not know the lead records after its own index.
  await deleteRecords(log, Math.min(position.snapshot, position.index), pace)
  if (log.abandoned()) return
  position.leads = position.leads.filter((index) => index > position.trimmed)
  await sweep(log, pace)
  await pace(() => saveHint(log))
}

function saveHint(log: LogContext): Promise<void> {
  const { position, keys } = log
  const hint = encodeHint({ k: position.manifest, trimmed: position.trimmed })
  return retryBelowSnapshot(log, () => log.lane.set(keys.hint, hint))
}

async function deleteRecords(log: LogContext, upTo: number, pace: Pace = AT_ONCE): Promise<void> {
  const { position, keys, lane } = log
  invariant(upTo <= position.snapshot || !keeps(log, 'manifest-first'), 'a manifest covers what is trimmed', upTo)
  const batch = TRIM_BATCH[log.storage.profile.embedded ? 'embedded' : 'remote']
  const from = position.trimmed
  while (position.trimmed < upTo) {
    const first = position.trimmed + 1
    const last = Math.min(first + batch - 1, upTo)
    const stay = new Set(keeps(log, 'lead-stays') ? position.leads : [])
    const gone: string[] = []
    for (let i = first; i <= last; i++) if (!stay.has(i)) gone.push(keys.entry(i))
    const done = (RECORDS_SHARE * (position.trimmed - from)) / (upTo - from)
    await pace(() => retryBelowSnapshot(log, (cover) => lane.delete(gone, cover)), done)
    position.trimmed = last
    if ((last - from) % (HINT_EVERY * batch) === 0) await saveHint(log)
    await log.sleep(TRIM_PAUSE_MS)
    if (log.abandoned()) return
  }
}

/**
 * Finds what a new leader has to know before it trims: the newest snapshot, and the lead records between the trimmed
 * part and that snapshot. A replica that started from a snapshot has not read them, and an interrupted trim may have
 * left records behind.
 */
export async function findLeads(log: LogContext, pace: Pace = AT_ONCE): Promise<void> {
  const { position, keys } = log
  await learnManifests(log)
  const { trimmed } = await readHint(log, keys)
  if (trimmed <= position.snapshot) position.trimmed = Math.max(position.trimmed, trimmed)
  // Other leaders may have cleaned up since this replica looked.
  position.swept = null
  const found: number[] = []
  // This replica has read the records after `position.from` itself, so it knows their lead records.
  const upTo = Math.min(position.snapshot, position.from)
  for (let first = position.trimmed + 1; first <= upTo; first += LOOK_BATCH) {
    const count = Math.min(LOOK_BATCH, upTo - first + 1)
    const names = Array.from({ length: count }, (_, i) => keys.entry(first + i))
    const values = await pace(() => readAll(log, names), (first - position.trimmed) / (upTo - position.trimmed))
    for (const [i, bytes] of values.entries()) {
      if (bytes && isLead(bytes, first + i, names[i]!)) found.push(first + i)
    }
  }
  position.leads = [...new Set([...position.leads, ...found])].sort((a, b) => a - b)
}

/** A damaged record is kept too: the snapshot covers it, but it may have been a lead record. */
function isLead(bytes: Buffer, index: number, key: string): boolean {
  try {
    return decodeRecord(bytes, index, key).kind === RecordKind.Lead
  } catch {
    return true
  }
}
