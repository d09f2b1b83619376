// Copies the history or the counts of a fragment while its leader merges and deletes segments. Segments never change,
// so each is copied once.
import { type Packer, threadPoolPacker } from '../history/packer.ts'
import { TAKEN, Unreadable } from '../history/segment.ts'
import { type Chain, Segments } from '../history/segments.ts'
import type { LogAccess } from '../replication/context.ts'
import { type BackupWriter, keysInFile } from './file.ts'

/** Segments in one read. */
const BATCH = 4

export interface HistoryCopyOptions {
  warn(text: string): void
  readonly packer?: Packer
}

export class HistoryCopy {
  readonly #fragment: number
  readonly #chain: Chain
  readonly #segments: Segments
  readonly #file: BackupWriter
  readonly #warn: (text: string) => void
  /** The part of the file for each segment that was copied, and for the numbers that are taken without a segment. */
  readonly #parts = new Map<number | 'taken', number>()

  constructor(
    fragment: number,
    chain: Chain,
    access: LogAccess,
    file: BackupWriter,
    { warn, packer = threadPoolPacker }: HistoryCopyOptions
  ) {
    this.#fragment = fragment
    this.#chain = chain
    this.#segments = new Segments(access, access.keys, packer, chain)
    this.#file = file
    this.#warn = warn
  }

  /**
   * Afterwards the file has the segments of a catalog that was the newest one at some time during this call. No open
   * transaction needs them, so damage only causes a warning.
   */
  async update(): Promise<void> {
    const segments = this.#segments
    const what = `the ${this.#chain === 'counts' ? 'count of transactions' : 'history'} of fragment ${this.#fragment}`
    try {
      await segments.find()
      // A segment is deleted only when a newer catalog does without it, so try again with that catalog.
      for (let newest = -1; segments.newest > newest;) {
        newest = segments.newest
        if (await this.#copyCatalog()) return
        await segments.find()
      }
      this.#warn(`${what} lacks segments`)
    } catch (error) {
      if (!(error instanceof Unreadable)) throw error
      this.#warn(`${what} is left out: ${error.message}`)
    }
  }

  /** Returns false if a segment is gone. */
  async #copyCatalog(): Promise<boolean> {
    const { catalog, posts } = this.#segments
    const keys = keysInFile(this.#fragment)
    const wanted = new Set<number | 'taken'>(catalog.rows.map(({ n }) => n))
    for (const [n, part] of this.#parts) {
      if (wanted.has(n)) continue
      this.#file.drop(part)
      this.#parts.delete(n)
    }
    // Copy the newest segments first, because the leader merges and deletes them first.
    const missing = catalog.rows.map(({ n }) => n).filter((n) => !this.#parts.has(n))
    let isComplete = true
    while (missing.length > 0) {
      const numbers = missing.splice(-BATCH)
      for (const [i, value] of (await this.#segments.read(numbers)).entries()) {
        if (!value || value.equals(TAKEN)) isComplete = false
        else this.#file.put(keys[this.#chain](numbers[i]!), value, this.#newPart(numbers[i]!))
      }
    }
    const taken = this.#newPart('taken')
    for (const n of posts) if (!this.#parts.has(n)) this.#file.put(keys[this.#chain](n), TAKEN, taken)
    return isComplete
  }

  #newPart(of: number | 'taken'): number {
    const part = this.#file.newPart()
    this.#parts.set(of, part)
    return part
  }
}
