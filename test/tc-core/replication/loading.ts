// Lets state machines of tests save and load a snapshot as a whole.
import type { SnapshotSource } from '../../../tc-core/replication/barrier.ts'
import type { SnapshotLoader } from '../../../tc-core/replication/context.ts'
import type { Manifest } from '../../../tc-core/replication/snapshots.ts'

export function whole(load: (chunks: readonly Buffer[]) => void): SnapshotLoader {
  const chunks: Buffer[] = []
  return { take: (chunk) => void chunks.push(chunk), end: () => load(chunks) }
}

export interface Saved {
  readonly manifest: Manifest
  readonly text: string
}

/** A snapshot of a JSON list that only grows. With a base, it is a delta that has only the end. */
export function sourceOf(text: string, base: Saved | null, chunkBytes: number): SnapshotSource {
  const length = base ? base.text.length - 1 : 0
  let at = length
  const next = () => (at < text.length ? Buffer.from(text.slice(at, (at += chunkBytes))) : null)
  return { next, ...(base && { delta: { base: base.manifest, ranges: [{ at: 0, start: 0, length }] } }) }
}
