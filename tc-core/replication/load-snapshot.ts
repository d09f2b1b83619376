// Reads a snapshot from the store into the state machine, and checks it against its manifest.
import { crc32 } from 'node:zlib'
import { SeataError } from '../base/errors.ts'
import type { LogContext } from './context.ts'
import { joinDelta } from './delta.ts'
import { Abandoned, retry } from './slot.ts'
import { type Chunks, chunksOf, type Manifest } from './snapshots.ts'

/** A chunk is not in the store. */
class Missing extends Error {}

/** False: the snapshot was replaced and deleted meanwhile, so look up the newest one again. */
export async function loadSnapshot(log: LogContext, manifest: Manifest): Promise<boolean> {
  const { index, delta } = manifest
  const loading = log.machine.load()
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
  const get = (i: number) => {
    const chunk = retry(log, () => log.lane.get(log.keys.chunk(index, first + i)))
    // Whoever awaits it learns of its failure. Nobody does if an earlier chunk is missing.
    chunk.catch(() => {})
    return chunk
  }
  const ahead: Promise<Buffer | null>[] = []
  let asked = 0
  const readAhead = () => {
    while (asked < chunks && ahead.length < (log.readAhead ?? 1)) ahead.push(get(asked++))
  }
  let found = 0
  readAhead()
  while (ahead.length > 0) {
    const chunk = await ahead.shift()
    if (!chunk) throw new Missing()
    readAhead()
    found = crc32(chunk, found)
    yield chunk
    await progress()
    if (log.abandoned()) throw new Abandoned()
  }
  if (found === checksum) return
  const key = log.keys.chunk(index, first)
  throw new SeataError('SEATA_SNAPSHOT_CORRUPT', [key, 'the chunks do not match their checksum'])
}
