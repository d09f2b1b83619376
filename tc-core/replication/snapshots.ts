// Snapshots in the store: their chunks, and the chain of manifests. A snapshot is valid once its manifest is in the
// chain.

import { crc32 } from 'node:zlib'
import { Reader, Writer } from '../base/bytes.ts'
import { SeataError } from '../base/errors.ts'
import type { LogAccess } from './context.ts'
import { unlessDamaged } from './damage.ts'
import type { Keys } from './keys.ts'
import { type FoundKey, findLast, findLastAcrossGaps, type SearchOptions } from './last-key.ts'
import { retry, type SlotOptions } from './slot.ts'

export interface Chunks {
  /** The snapshot is the state after this record. */
  readonly index: number
  readonly chunks: number
  /** Checksum of all chunks in order. */
  readonly checksum: number
}

export interface Manifest extends Chunks {
  /** Position in the chain, starting at 1. */
  readonly k: number
  /** Highest term up to the snapshot's record. */
  readonly term: number
  /** Only of a delta, see delta.ts. The chunks of its table follow the others. */
  readonly delta?: { readonly base: Chunks; readonly table: Omit<Chunks, 'index'> }
}

/** How many chunks the snapshot has under its own index. */
export function chunksOf({ chunks, delta }: Pick<Manifest, 'chunks' | 'delta'>): number {
  return chunks + (delta?.table.chunks ?? 0)
}

/**
 * Where to begin the search for the newest snapshot. A process that was frozen may set it back: then the search takes
 * longer, but finds the same.
 */
export interface Hint {
  readonly k: number
  /** Every record up to this index that may be deleted is deleted. */
  readonly trimmed: number
}

const MANIFEST_BYTES = 26
const DELTA_MANIFEST_BYTES = 49

export function encodeManifest(m: Manifest): Buffer {
  const w = new Writer(64)
  w.u53(m.index)
  w.u53(m.term)
  w.i32(m.chunks)
  w.i32(m.checksum)
  if (m.delta) {
    const { base, table } = m.delta
    w.u53(base.index)
    for (const number of [base.chunks, base.checksum, table.chunks, table.checksum]) w.i32(number)
  }
  w.i32(crc32(w.written))
  return Buffer.from(w.written)
}

/** The bytes that the manifest of the snapshot at `index` begins with. */
export function manifestPrefix(index: number): Buffer {
  const w = new Writer(8)
  w.u53(index)
  return w.written
}

export function decodeManifest(bytes: Buffer, k: number, key: string): Manifest {
  const body = bytes.subarray(0, -4)
  const isDelta = bytes.length === DELTA_MANIFEST_BYTES
  if ((bytes.length !== MANIFEST_BYTES && !isDelta) || bytes.readUInt32BE(body.length) !== crc32(body)) {
    throw new SeataError('SEATA_SNAPSHOT_CORRUPT', [key, 'the manifest does not match its checksum'])
  }
  const r = new Reader(body)
  const chunks = () => ({ chunks: r.i32(), checksum: r.u32() })
  const manifest = { k, index: r.u53(), term: r.u53(), ...chunks() }
  return isDelta ? { ...manifest, delta: { base: { index: r.u53(), ...chunks() }, table: chunks() } } : manifest
}

export function manifestAt(keys: Keys, k: number, bytes: Buffer): Manifest {
  return decodeManifest(bytes, k, keys.manifest(k))
}

/** Null if it is missing or damaged. */
export function intactManifest(k: number, bytes: Buffer | null | undefined): Manifest | null {
  return bytes ? unlessDamaged(() => decodeManifest(bytes, k, '')) : null
}

type ChainReader = SlotOptions & Pick<LogAccess, 'position'>

/**
 * The newest manifest after number `known`; null if there is none. Takes one read if nothing is new, otherwise a few.
 * @param next the manifest after `known`, if it has been read
 */
export async function newestManifest(
  log: ChainReader,
  keys: Keys,
  known: number,
  next?: Buffer
): Promise<Manifest | null> {
  const first = next ? { n: known + 1, bytes: next } : null
  return decodeNewest(log, keys, known, (await findLast(log, (k) => keys.manifest(k), first?.n ?? known)) ?? first)
}

/** Like `newestManifest`, for a chain that may have lost older manifests. */
export async function newestAcrossGaps(
  log: ChainReader & SearchOptions,
  keys: Keys,
  known: number
): Promise<Manifest | null> {
  return decodeNewest(log, keys, known, await findLastAcrossGaps(log, (k) => keys.manifest(k), known))
}

/**
 * Decodes the last manifest. A replica that already has a state skips damaged manifests, because it may hold the last
 * copy of that state, and must not drop it.
 */
async function decodeNewest(
  log: ChainReader,
  keys: Keys,
  known: number,
  last: FoundKey | null
): Promise<Manifest | null> {
  if (!last) return null
  if (!log.position?.index) return manifestAt(keys, last.n, last.bytes)
  let newest = intactManifest(last.n, last.bytes)
  if (!newest) log.position.needsRepair = true
  for (let k = last.n - 1; !newest && k > known; k--)
    newest = intactManifest(k, await retry(log, () => log.lane.get(keys.manifest(k))))
  return newest
}

export async function readHint(options: SlotOptions, keys: Keys): Promise<Hint> {
  return decodeHint(await retry(options, () => options.lane.get(keys.hint)))
}

/** The hint has no checksum, so the caller has to check it against the manifests. */
export function decodeHint(bytes: Buffer | null | undefined): Hint {
  const [k = 0, trimmed = 0] = decodeIndexes(bytes)
  return { k, trimmed }
}

export function encodeHint(hint: Hint): Buffer {
  const w = new Writer(16)
  w.u53(hint.k)
  w.u53(hint.trimmed)
  return w.written
}

/** How far the chunks of old snapshots are deleted. */
export interface Swept {
  /** No snapshot before this index has chunks left; 0: not determined yet. */
  readonly index: number
  /** The exceptions: snapshots that were still needed as the base of a delta. */
  readonly bases: readonly number[]
}

export async function readSwept(options: SlotOptions, keys: Keys): Promise<Swept> {
  const [index = 0, ...bases] = await readIndexes(options, keys.swept)
  return { index, bases }
}

export function writeSwept(options: SlotOptions, keys: Keys, { index, bases }: Swept): Promise<void> {
  return writeIndexes(options, keys.swept, [index, ...bases])
}

export async function readIndexes(options: SlotOptions, key: string): Promise<number[]> {
  return decodeIndexes(await retry(options, () => options.lane.get(key)))
}

export function decodeIndexes(bytes: Buffer | null | undefined): number[] {
  if (!bytes || bytes.length % 7 !== 0) return []
  const r = new Reader(bytes)
  return Array.from({ length: bytes.length / 7 }, () => r.u53())
}

export async function writeIndexes(options: SlotOptions, key: string, indexes: readonly number[]): Promise<void> {
  await retry(options, () => options.lane.set(key, encodeIndexes(indexes)))
}

export function encodeIndexes(indexes: readonly number[]): Buffer {
  const w = new Writer(16)
  for (const index of indexes) w.u53(index)
  return w.written
}
