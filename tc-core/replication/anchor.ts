// Notices a store that has gone back in time: it was restored, emptied or replaced. A free index alone does not show
// that, so every append and every reading also checks its anchor: the newest value that the log depends on, usually the
// previous record.

import { errorText } from '../base/errors.ts'
import { type Expected, isExpected, StorageError, ValueMissing } from '../storage/common/port.ts'
import type { LogAccess, LogContext } from './context.ts'
import type { Keys } from './keys.ts'
import { lossProofOf, mayGoBack } from './loss-proof.ts'
import { encodeHeader, type Header } from './record.ts'
import { keeps } from './rules.ts'
import { Abandoned, RETRY_MIN_MS, retry, type SlotOutcome, writeSlot } from './slot.ts'
import { chunksOf, manifestPrefix, newestAcrossGaps, newestManifest } from './snapshots.ts'

const CHUNK_PREFIX_BYTES = 16
/** After this many reads that may have been stale, a probe is written to find out whether they are. */
const READS_BEFORE_PROBE = 10
/** The prefix of an anchor that only has to exist. */
export const ANY_VALUE = Buffer.alloc(0)

export interface Anchor extends Expected {
  /** The value may be deleted once there is a snapshot at this index or a later one. */
  readonly trimmedAt: number
  /** If the value is still being written: resolves when that is confirmed. */
  readonly confirmed?: Promise<void>
}

/** A snapshot: its number in the chain of manifests, and its index. */
interface Cover {
  readonly k: number
  readonly index: number
}

/** A read has missed an anchor, but may have been stale. This is reported as trouble only if a request waits for it. */
class MaybeStale extends StorageError {}

export function recordAnchor(keys: Keys, header: Header): Anchor {
  return { key: keys.entry(header.index), prefix: encodeHeader(header), trimmedAt: header.index }
}

/** A chunk of the snapshot at `index`. */
export function chunkAnchor(key: string, chunk: Buffer, index: number): Anchor {
  const prefix = Buffer.from(chunk.subarray(0, Math.min(CHUNK_PREFIX_BYTES, chunk.length - 1)))
  return { key, prefix, trimmedAt: index + 1 }
}

/**
 * The anchor in the last chunk of the snapshot at `index`. Each chunk is anchored in the one before, so the last stands
 * for all.
 */
export function lastChunkAnchor(keys: Keys, index: number, chunks: number): Anchor {
  return { key: keys.chunk(index, chunks - 1), prefix: ANY_VALUE, trimmedAt: index + 1 }
}

export function manifestAnchor(keys: Keys, { k, index }: Cover): Anchor {
  return { key: keys.manifest(k), prefix: manifestPrefix(index), trimmedAt: Number.POSITIVE_INFINITY }
}

/** What the record after the current position builds on; undefined if the log is empty. */
export function anchorOf(log: LogContext): Anchor | undefined {
  const { last, index, snapshot } = log.position
  if (index === 0 || !keeps(log, 'anchored')) return undefined
  return last && snapshot !== index ? recordAnchor(log.keys, last) : snapshotAnchor(log)
}

/**
 * Like `writeSlot`, but the outcome is `written` only if the store still has the anchor, or the snapshot that has
 * replaced it.
 */
export async function writeAnchored(log: LogAccess, key: string, bytes: Buffer, anchor?: Anchor): Promise<SlotOutcome> {
  for (let current = anchor, isFirst = true; ; isFirst = false) {
    try {
      const outcome = await writeSlot(log, key, bytes, current)
      return isFirst || outcome.kind !== 'written' ? outcome : { kind: 'written', wasRetried: true }
    } catch (error) {
      if (!current || !(error instanceof ValueMissing)) throw error
      await current.confirmed
      const cover = await explainMissing(log, current, { key, bytes })
      // A snapshot beyond the anchor can only come from a later leader.
      if (cover && cover.index > current.trimmedAt) return { kind: 'gone' }
      if (cover) current = manifestAnchor(log.keys, cover)
      else await log.sleep(RETRY_MIN_MS)
      if (log.abandoned()) throw new Abandoned()
    }
  }
}

/** Whether another writer has the index after the current position. */
export async function isNextTaken(log: LogContext): Promise<boolean> {
  const { keys, position } = log
  const anchor = anchorOf(log)
  const names = [keys.entry(position.index + 1), ...(anchor ? [anchor.key] : [])]
  const [next, found] = await retry(log, () => log.lane.getMany(names))
  if (!anchor || isExpected(anchor, found)) return next !== null
  log.journal?.doubt()
  // The missing anchor is explained now, because a restart before the next append would hide a loss. In a store with a
  // primary, that is left to the store's repair or to a witness.
  const proof = lossProofOf(log)
  if (proof === 'primary' || (proof === 'probe' && next !== null)) return next !== null
  const onTrouble = (error: StorageError | null) => {
    if (!(error instanceof MaybeStale)) log.onTrouble(error)
  }
  const cover = await explainMissing({ ...log, onTrouble }, anchor)
  return next !== null || (cover !== null && cover.index > anchor.trimmedAt)
}

/**
 * Finds out why an anchor was missing. Resolves with the snapshot that has replaced the anchor, or with null if the
 * anchor is there after all. Otherwise the store has lost it, and this function keeps reporting the loss until the log
 * is abandoned.
 * @param own the write that has noticed the missing anchor
 */
export async function explainMissing(
  log: LogAccess,
  anchor: Anchor,
  own?: { readonly key: string; readonly bytes: Buffer }
): Promise<Cover | null> {
  const { keys, lane } = log
  let cover: Cover = { k: log.position?.manifest ?? 0, index: log.position?.snapshot ?? 0 }
  let chunks = 0
  let misses = 0
  let probe: typeof own
  const explained = await retry(log, async () => {
    // If the store can be repaired, doubting the journal makes the next call wait for the repair.
    log.journal?.doubt()
    // The probe is written repeatedly, because a further failover can lose the probe too.
    if (misses > 0 && misses % READS_BEFORE_PROBE === 0) probe = await writeProbe(log, anchor)
    while (cover.index < anchor.trimmedAt) {
      const k = cover.k + 1
      // The manifest is read last, because it is written before anything is trimmed.
      const names = [own?.key ?? anchor.key, anchor.key, keys.manifest(k)]
      const values = await lane.getMany(probe ? [probe.key, ...names] : names)
      const [written, found, manifest] = values.slice(-names.length)
      if (isExpected(anchor, found)) return null
      // A reader without a position begins at the first manifest, although nothing needs the old ones any more.
      const newest = manifest
        ? await newestManifest(log, keys, k - 1, manifest)
        : !log.position && (await newestAcrossGaps(log, keys, k - 1))
      if (newest) {
        cover = newest
        chunks = chunksOf(newest)
        continue
      }
      // A stale read may miss the anchor, but then it cannot show what was written after it. Of two writes in flight,
      // either may have been first.
      const isOrphan = own !== undefined && written?.equals(own.bytes) === true
      const isCurrent = (isOrphan && !anchor.confirmed) || (probe && values[0]?.equals(probe.bytes))
      if (!isCurrent && lossProofOf(log) !== 'read') {
        misses++
        throw new MaybeStale(`${anchor.key} was confirmed, and cannot be read: the store is behind, or has lost it`)
      }
      // Remove our write. If the operator accepts the loss, a new log grows toward this index, and would mistake the
      // value for its own record.
      if (isOrphan) await lane.delete([own.key])
      throw reportLoss(log, `${anchor.key} is ${found ? 'another value' : 'missing'}`)
    }
    return cover
  })
  if (probe) await retry(log, () => lane.delete([probe!.key]))
  // The manifest may have been written just after the loss, and its writer is about to notice that.
  if (explained && chunks > 0) await explainMissing(log, lastChunkAnchor(keys, explained.index, chunks))
  return explained
}

/**
 * Writes a probe: a read that shows it is up to date, so it also shows the anchor unless that is trimmed or lost. Only
 * a process that can report a loss writes one.
 */
async function writeProbe({ keys, lane, writer, onLoss }: LogAccess & { readonly writer?: bigint }, anchor: Anchor) {
  if (!onLoss || writer === undefined) return undefined
  const probe = { key: keys.probe(`${writer}:${anchor.trimmedAt}`), bytes: Buffer.from(anchor.key) }
  await lane.set(probe.key, probe.bytes)
  return probe
}

export class DataLost extends StorageError {
  readonly evidence: string

  constructor(evidence: string) {
    super(errorText('SEATA_STORE_LOST_DATA', evidence), { kind: 'data' })
    this.evidence = evidence
  }
}

/** Tells the process that the store has lost data, and returns the error. */
export function reportLoss(log: Pick<LogAccess, 'onLoss'>, evidence: string): StorageError {
  const error = new DataLost(evidence)
  log.onLoss?.(error)
  return error
}

/** The anchor in the manifest of the newest known snapshot; undefined if there is none. */
export function snapshotAnchor({ keys, position }: LogContext): Anchor | undefined {
  return position.snapshot > 0 ? manifestAnchor(keys, { k: position.manifest, index: position.snapshot }) : undefined
}

/** Checks an anchor with a separate read, for calls to the store that cannot carry one. */
export async function confirmAnchor(log: LogAccess, anchor: Anchor | undefined): Promise<void> {
  if (!anchor || !mayGoBack(log)) return
  if (!isExpected(anchor, await log.lane.get(anchor.key))) await explainMissing(log, anchor)
}
