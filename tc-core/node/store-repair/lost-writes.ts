// Compares a store with the journal, and inserts what it lacks. A store loses only its newest writes, and checks each
// anchor within the insert. So if it has a record or a manifest, it also has the earlier ones, or their snapshot.

import { DataLost, lastChunkAnchor, manifestAnchor } from '../../replication/anchor.ts'
import { backFrom, type Entry, HEAD_BYTES, type Journal, keyOf } from '../../replication/journal.ts'
import { isDamagedManifest } from '../../replication/known-snapshot.ts'
import type { SearchOptions } from '../../replication/last-key.ts'
import { chunksOf, type Manifest, manifestAt, newestAcrossGaps, newestManifest } from '../../replication/snapshots.ts'
import type { Expected, Primary } from '../../storage/common/port.ts'

/** Limits of one statement. */
const MAX_VALUES = 64
const MAX_BYTES = 512 * 1024

/** What the store lacks of one series. */
export interface Tail {
  /** The oldest first. */
  readonly entries: readonly Entry[]
  /** The newest snapshot of that log in the store. */
  readonly cover: Manifest | null
}

const hasHead = ({ bytes }: Entry, head: Buffer | null | undefined): boolean =>
  head?.equals(bytes.subarray(0, HEAD_BYTES)) === true

export class LostWrites {
  readonly #journal: Journal
  readonly #primary: Primary
  readonly #access: SearchOptions

  /** @param access reads from the primary */
  constructor(journal: Journal, primary: Primary, access: SearchOptions) {
    this.#journal = journal
    this.#primary = primary
    this.#access = access
  }

  /** Rejects with DataLost if another value has taken the place of a missing one. */
  async find(): Promise<Tail[]> {
    const { ends } = this.#journal
    const covered = new Map(
      ends.flatMap(({ kind, keys, n, bytes }) =>
        kind === 'manifest' ? [[keys.prefix, manifestAt(keys, n, bytes).index] as const] : []
      )
    )
    const heads = await this.#heads(ends)
    const suspects = ends.filter((end, i) => !hasHead(end, heads[i]))
    // The usual case: only the chunks of older snapshots are gone.
    if (suspects.every(({ kind, keys, snapshot }) => kind === 'chunk' && snapshot < (covered.get(keys.prefix) ?? 0)))
      return []
    const damaged = await this.#damagedSnapshots(ends, heads)
    const tails: Tail[] = []
    const covers = new Map<string, Manifest | null>()
    for (const end of ends.filter((end) => end.kind === 'chunk' || suspects.includes(end))) {
      const { keys } = end
      if (damaged.has(keys.prefix)) continue
      if (!covers.has(keys.prefix)) covers.set(keys.prefix, await newestAcrossGaps(this.#access, keys, 0))
      tails.push(await this.#tailOf(end, covers.get(keys.prefix)!))
    }
    return tails.filter(({ entries }) => entries.length > 0)
  }

  /**
   * The logs whose snapshot was damaged after it had been completed. No failover causes that, and a new snapshot cures
   * it.
   */
  async #damagedSnapshots(ends: readonly Entry[], heads: readonly (Buffer | null)[]): Promise<Set<string>> {
    const damaged = new Set<string>()
    for (const { kind, keys, n, bytes } of ends) {
      if (kind !== 'manifest') continue
      const { index } = manifestAt(keys, n, bytes)
      const own = ends.filter(
        (end) => end.keys.prefix === keys.prefix && (end.kind !== 'chunk' || end.snapshot >= index)
      )
      const wrong = own.filter((end) => !hasHead(end, heads[ends.indexOf(end)]))
      // An earlier record does not show that the store has ever got as far as the snapshot.
      const record = own.find((end) => end.kind === 'record' && end.n >= index)
      if (!record || wrong.length === 0 || wrong.includes(record) || own.some((end) => end.snapshot > index)) continue
      const names = [keyOf(record), keys.entry(index), keys.manifest(n)]
      const [end, barrier, manifest] = await this.#primary.read(names, HEAD_BYTES)
      if (hasHead(record, end) && isDamagedManifest(manifest, barrier)) damaged.add(keys.prefix)
    }
    return damaged
  }

  #heads(entries: readonly Entry[]): Promise<(Buffer | null)[]> {
    return this.#primary.read(entries.map(keyOf), HEAD_BYTES)
  }

  async #tailOf(end: Entry, cover: Manifest | null): Promise<Tail> {
    const needed = [...backFrom(end)].filter((entry) => !this.isTrimmed(entry, cover))
    const wrong = new Map<Entry, Buffer | null>()
    // Chunks are written without an anchor, so any of them may be missing.
    for (let at = 0; at < needed.length && (wrong.size === at || end.kind === 'chunk'); at += MAX_VALUES) {
      const some = needed.slice(at, at + MAX_VALUES)
      for (const [i, head] of (await this.#heads(some)).entries())
        if (!hasHead(some[i]!, head)) wrong.set(some[i]!, head)
    }
    // The manifest is read last, because it is written before anything is trimmed. Unlike the search across gaps, this
    // read is never stale.
    const newer = wrong.size > 0 && (await newestManifest(this.#access, end.keys, cover?.k ?? 0))
    if (newer) return this.#tailOf(end, newer)
    return { entries: this.repairable(wrong), cover }
  }

  isTrimmed({ kind, n, snapshot }: Entry, cover: Manifest | null): boolean {
    return cover !== null && kind !== 'manifest' && (kind === 'record' ? n <= cover.index : snapshot < cover.index)
  }

  /**
   * Returns the missing entries, the oldest first. Throws DataLost if the store has another value in the place of one.
   * @param wrong the entries, newest first, each with what the store has in its place
   */
  repairable(wrong: ReadonlyMap<Entry, Buffer | null>): Entry[] {
    for (const [entry, found] of wrong) if (found) throw new DataLost(`${keyOf(entry)} is another value`)
    return [...wrong.keys()].reverse()
  }

  /** Throws DataLost if a missing value is too old to be put back. */
  refuseExpired(tails: readonly Tail[]): void {
    const old = tails.flatMap(({ entries }) => entries).findLast((entry) => this.#journal.isExpired(entry))
    if (old) throw new DataLost(`${keyOf(old)} is missing, and too old to be put back`)
  }

  /**
   * Inserts the missing values as far as the store has their predecessors, and returns how many. Other processes may
   * put back the rest.
   */
  async putBack({ entries, cover }: Tail, call: Expected): Promise<number> {
    let done = 0
    while (done < entries.length) {
      const after = await this.anchorOf(entries[done]!, cover)
      const batch = batchOf(entries.slice(done, done + MAX_VALUES))
      if (after === null || batch.some(({ isDropped }) => isDropped)) break
      const writes = batch.map((entry) => ({ key: keyOf(entry), value: entry.bytes }))
      if (!(await this.#primary.insert(writes, after, call))) break
      done += batch.length
    }
    return done
  }

  /**
   * The value that the store must have when the entry is inserted. Undefined: it needs none. Null: it cannot be
   * inserted yet.
   */
  async anchorOf(
    { kind, keys, n, bytes, previous }: Entry,
    cover: Manifest | null
  ): Promise<Expected | undefined | null> {
    if (kind === 'manifest') {
      const manifest = manifestAt(keys, n, bytes)
      // A manifest comes after the records that it covers, because the lead records among them must stay.
      const before = [keys.entry(manifest.index), ...(n > 1 ? [keys.manifest(n - 1)] : [])]
      const chunks = Array.from({ length: chunksOf(manifest) }, (_, i) => keys.chunk(manifest.index, i))
      const isDue = !(await this.#primary.read([...before, ...chunks], 1)).includes(null)
      return isDue ? lastChunkAnchor(keys, manifest.index, chunks.length) : null
    }
    if (kind === 'chunk' || n === 1) return undefined
    if (cover?.index === n - 1) return manifestAnchor(keys, cover)
    if (previous?.n !== n - 1) return null
    return { key: keyOf(previous), prefix: previous.bytes.subarray(0, HEAD_BYTES).subarray(0, -1) }
  }
}

/** The first entries that follow each other, and fit into one statement. */
function batchOf(entries: readonly Entry[]): readonly Entry[] {
  let size = 0
  const end = entries.findIndex(({ kind, n, bytes }, i) => {
    size += bytes.length
    return i > 0 && (kind === 'manifest' || n !== entries[0]!.n + i || size > MAX_BYTES)
  })
  return end < 0 ? entries : entries.slice(0, end)
}
