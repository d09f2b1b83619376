// Copies the log of a fragment while its leader appends and trims. It reads as a follower does, so everything is
// checked, and a snapshot takes the place of records that are gone. The copy is a log of its own: one full snapshot,
// and the records after it.

import { crc32 } from 'node:zlib'
import { SeataError } from '../base/errors.ts'
import { CHUNK_BYTES } from '../base/limits.ts'
import { CHAINS } from '../history/segments.ts'
import type { LogAccess, LogContext, Machine, SnapshotLoader } from '../replication/context.ts'
import { catchUp } from '../replication/follow.ts'
import type { Keys } from '../replication/keys.ts'
import { encodeRecord, type Record, RecordKind } from '../replication/record.ts'
import { encodeHint, encodeIndexes, encodeManifest } from '../replication/snapshots.ts'
import { type BackupWriter, keysInFile } from './file.ts'
import { HistoryCopy, type HistoryCopyOptions } from './history-copy.ts'
import { toolLog } from './stored-state.ts'

/**
 * How often a fragment's copy may begin again with a newer snapshot. Each attempt takes space in the file, so large
 * snapshots have a lower limit.
 */
const MAX_SNAPSHOTS = 200
const MAX_LARGE_SNAPSHOTS = 10
const LARGE_CHUNKS = 16
const NOTHING = Buffer.alloc(0)

export class FragmentCopy implements Machine {
  /**
   * Records that were read and are not in the file yet, because the cut may leave them out. Null: they are written at
   * once.
   */
  held: Record[] | null = null
  /**
   * The copy has begun, or begun again with a snapshot, and the history was not copied since. So the file's history may
   * lack transactions that ended before the snapshot.
   */
  isRestarted = true
  readonly #fragment: number
  readonly #file: BackupWriter
  readonly #keys: Keys
  readonly #log: LogContext
  readonly #chains: readonly HistoryCopy[]
  #part: number
  #snapshots = 0
  #largeSnapshots = 0
  /** The last record in the file. */
  #last = { index: 0, term: 0 }

  constructor(fragment: number, access: LogAccess, file: BackupWriter, options: HistoryCopyOptions) {
    this.#fragment = fragment
    this.#file = file
    this.#keys = keysInFile(fragment)
    this.#part = file.newPart()
    this.#chains = CHAINS.map((chain) => new HistoryCopy(fragment, chain, access, file, options))
    this.#log = toolLog(access, this)
  }

  /** Reads every record that was written before this call. */
  readOn(): Promise<void> {
    return catchUp(this.#log)
  }

  /**
   * Like `readOn`, but also copies the history. It is read after the snapshot and before the last records, which supply
   * what it lacks.
   */
  async update(): Promise<void> {
    await this.readOn()
    while (this.isRestarted) {
      this.isRestarted = false
      for (const chain of this.#chains) await chain.update()
      await this.readOn()
    }
  }

  /** Writes the first `count` held records to the file, drops the rest, and stops holding records. */
  release(count = Number.POSITIVE_INFINITY): void {
    const records = this.held?.slice(0, count) ?? []
    this.held = null
    for (const record of records) this.apply(record)
  }

  apply(record: Record): void {
    if (this.held) return void this.held.push(record)
    // The copy must have no gaps, so seals stand in for what the reader has skipped: seals, and records of deposed
    // leaders.
    for (let index = this.#last.index + 1; index < record.index; index++)
      this.#putRecord({ ...record, kind: RecordKind.Seal, index, term: this.#last.term, payload: NOTHING })
    this.#putRecord(record)
    this.#last = { index: record.index, term: record.term }
  }

  load({ index, term }: Pick<Record, 'index' | 'term'>): SnapshotLoader {
    if (++this.#snapshots > MAX_SNAPSHOTS || this.#largeSnapshots >= MAX_LARGE_SNAPSHOTS) {
      const why = `fragment ${this.#fragment} takes snapshots faster than they can be copied`
      throw new SeataError('SEATA_BACKUP_FAILED', [`${why}: raise snapshotBytes and snapshotRecords`])
    }
    this.#file.drop(this.#part)
    this.#part = this.#file.newPart()
    this.#last = { index, term }
    this.held &&= []
    this.isRestarted = true
    const keys = this.#keys
    let chunks = 0
    let checksum = 0
    return {
      take: (bytes) => {
        checksum = crc32(bytes, checksum)
        for (let at = 0; at < bytes.length; at += CHUNK_BYTES) {
          this.#put(keys.chunk(index, chunks++), bytes.subarray(at, at + CHUNK_BYTES))
          if (chunks === LARGE_CHUNKS) this.#largeSnapshots++
        }
      },
      end: () => {
        this.#put(keys.manifest(1), encodeManifest({ k: 1, index, term, chunks, checksum }))
        // These hints tell the next leader that there are no older records and chunks to search for.
        this.#put(keys.hint, encodeHint({ k: 1, trimmed: index }))
        this.#put(keys.swept, encodeIndexes([index]))
      }
    }
  }

  #putRecord(record: Record): void {
    this.#put(this.#keys.entry(record.index), encodeRecord(record))
  }

  #put(key: string, value: Buffer): void {
    this.#file.put(key, value, this.#part)
  }
}
