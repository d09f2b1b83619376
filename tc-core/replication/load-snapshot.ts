// Reads a snapshot from the store into the state machine, and checks it against its manifest.
import { crc32 } from 'node:zlib'
import { SeataError } from '../base/errors.ts'
import type { LogContext } from './context.ts'
import { joinDelta } from './delta.ts'
import { Abandoned, retry } from './slot.ts'
import { type Chunks, chunksOf, type Manifest } from './snapshots.ts'

/** A chunk is not in the store. */
class Missing extends Error {}

/**
 * Loads the snapshot into the state machine. False: a chunk is missing, usually because a newer snapshot has replaced
 * this one, so look up the newest again.
 */
export async function loadSnapshot(log: LogContext, manifest: Manifest): Promise<boolean> {
  const { index, delta } = manifest
  const loading = log.machine.load(manifest)
  let failure: Error | null = null
  const take = (bytes: Buffer) => {
    try {
      if (!failure) loading.take(bytes)
    } catch (error) {
      // The bytes are damaged, or written by a later version. Only the checksum of all chunks tells which.
      failure = error as Error
    }
  }
  let done = 0
  const progress = () => log.progress?.('snapshot', ++done, chunksOf(manifest) + (delta?.base.chunks ?? 0))
  const own = read(log, manifest, 0, progress)
  try {
    if (delta) {
      const table: Buffer[] = []
      for await (const chunk of read(log, { ...delta.table, index }, manifest.chunks, progress)) table.push(chunk)
      await joinDelta(table, own, read(log, delta.base, 0, progress), take)
    } else for await (const chunk of own) take(chunk)
  } catch (error) {
    if (error instanceof Missing) return false
    throw error
  }
  if (failure) throw failure
  loading.end()
  return true
}

/** Yields the chunks from number `first` on. Throws SEATA_SNAPSHOT_CORRUPT after the last one if they are damaged. */
async function* read(
  log: LogContext,
  { index, chunks, checksum }: Chunks,
  first: number,
  progress: () => Promise<void> | undefined
): AsyncGenerator<Buffer> {
  const { lane, keys, readAhead = 1 } = log
  const get = (from: number) => {
    const length = Math.min(readAhead, chunks - from)
    if (length === 0) return null
    const names = Array.from({ length }, (_, i) => keys.chunk(index, first + from + i))
    const some = retry(log, async () => (length === 1 ? [await lane.get(names[0]!)] : lane.getMany(names)))
    // If the reading is abandoned, this promise is never awaited, and must not become an unhandled rejection.
    some.catch(() => {})
    return some
  }
  let found = 0
  for (let done = 0, next = get(0); next;) {
    const some = await next
    if (!some.every((chunk) => chunk !== null)) throw new Missing()
    // The store reads the next chunks while these are processed.
    next = get((done += some.length))
    for (const chunk of some) {
      found = crc32(chunk, found)
      yield chunk
      await progress()
      if (log.abandoned()) throw new Abandoned()
    }
  }
  if (found === checksum) return
  const key = log.keys.chunk(index, first)
  throw new SeataError('SEATA_SNAPSHOT_CORRUPT', [key, 'the chunks do not match their checksum'])
}
