// The base: the full snapshot to which a leader's next snapshots may refer as deltas. Only the leader that wrote a base
// can use it, because other replicas do not know where their packed items are in it.
import type { Records } from '../../core/packed/records.ts'
import type { Chunks } from '../../replication/snapshots.ts'

/**
 * A delta must reuse at least this many bytes. Fewer are written so quickly that keeping two snapshots does not pay.
 */
const MIN_REUSED_BYTES = 4 * 1024 * 1024

export class SnapshotBase {
  readonly chunks: Chunks
  readonly bytes: number
  /** Bytes of packed items that the deltas so far had to contain, because the base lacks them. */
  #repeated = 0

  constructor({ index, chunks, checksum }: Chunks, bytes: number) {
    this.chunks = { index, chunks, checksum }
    this.bytes = bytes
  }

  /**
   * Decides whether the next snapshot is a delta. It is a full one when readers would skip most of the base, or when
   * the deltas together would cost more than a new base.
   */
  takesDelta(all: readonly Pick<Records, 'live' | 'inBase'>[]): boolean {
    const reused = all.reduce((sum, { inBase }) => sum + inBase, 0)
    this.#repeated += all.reduce((sum, { live }) => sum + live, 0) - reused
    return reused >= Math.max(MIN_REUSED_BYTES, this.bytes / 2, this.#repeated)
  }
}
