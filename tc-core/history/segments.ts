// The segments of the history in the store. A segment is written with set-if-absent, so a former leader cannot damage
// what its successor wrote. A leader that finds a number taken reads the newest catalog, and continues behind it.
import type { Keys } from '../replication/keys.ts'
import { findLast } from '../replication/last-key.ts'
import { readAll, retry, type SlotOptions, writeSlot } from '../replication/slot.ts'
import { type Catalog, NOTHING } from './catalog.ts'
import type { Packer } from './packer.ts'
import { decodeCatalog, encodeSegment, TAKEN } from './segment.ts'

/**
 * These steps find the newest segment without a hint, which might be outdated. Every multiple of the first step stays
 * taken forever, so the last one can be searched for. Behind it, the multiples of the second step stay taken, and
 * behind the last of those no segment is deleted yet. Numbers that stay taken are called posts.
 */
const STEPS = [4096, 16] as const
const [BLOCK, POST] = STEPS
/** A sweep waits until at least this many dead segments lie before the last post. */
const SWEEP = 8
const PAUSE_MS = 100
const MAX_SEARCHES = 5

/** A fragment has a chain of segments for its ended transactions, and one for their counts. */
export const CHAINS = ['history', 'counts'] as const
export type Chain = (typeof CHAINS)[number]

export class Segments {
  readonly #slot: SlotOptions
  readonly #key: (n: number) => string
  readonly #packer: Packer
  /** The newest segment that this process knows; 0: none. */
  #newest = 0
  catalog: Catalog = NOTHING

  constructor(slot: SlotOptions, keys: Keys, packer: Packer, chain: Chain = 'history') {
    this.#slot = slot
    this.#key = (n) => keys[chain](n)
    this.#packer = packer
  }

  get newest(): number {
    return this.#newest
  }

  /** The numbers that have to be taken, by a segment or by TAKEN, for the search to find the newest one. */
  get posts(): number[] {
    const posts: number[] = []
    let n = 0
    for (const step of STEPS) while (n + step <= this.#newest) posts.push((n += step))
    return posts
  }

  /** Finds the newest segment. Rejects with Unreadable, and with Abandoned. */
  async find(): Promise<void> {
    for (let searches = 1; ; searches++) {
      const found = await this.#search()
      if (found) {
        this.#newest = found.n
        this.catalog = found.catalog
      }
      // The search has ended at a placeholder. Either its successors were deleted meanwhile, and there are newer ones,
      // or they were deleted by hand.
      if (found || searches === MAX_SEARCHES) return
      await this.#slot.sleep(PAUSE_MS)
    }
  }

  async #search(): Promise<{ n: number; catalog: Catalog } | null> {
    const slot = this.#slot
    const key = this.#key
    let first = 0
    let bytes: Buffer | null = null
    for (const step of STEPS) {
      const from = first
      const last = await findLast(slot, (n) => key(from + n * step), 0)
      if (!last) continue
      first += last.n * step
      bytes = last.bytes
    }
    const numbers = Array.from({ length: POST - 1 }, (_, i) => first + 1 + i)
    const values = await readAll(slot, numbers.map(key))
    const last = values.findLastIndex((value) => value !== null)
    const n = numbers[last] ?? first
    bytes = values[last] ?? bytes
    if (!bytes) return { n, catalog: NOTHING }
    const catalog = await decodeCatalog(bytes, this.#packer)
    // If only the taken number is left, new segments begin behind it.
    if (!catalog) this.#newest = Math.max(this.#newest, n)
    return catalog && { n, catalog }
  }

  /**
   * Writes a segment with a new catalog. False: another leader has written one, and the catalog has changed. Then
   * decide again.
   * @param change makes the catalog for a segment with this number
   */
  async add(lines: Buffer, change: (catalog: Catalog, n: number) => Catalog): Promise<boolean> {
    const n = this.#newest + 1
    const catalog = change(this.catalog, n)
    const bytes = await encodeSegment(catalog, lines, this.#packer)
    const outcome = await writeSlot(this.#slot, this.#key(n), bytes)
    if (outcome.kind === 'written') {
      this.#newest = n
      this.catalog = catalog
      return true
    }
    await this.find()
    return false
  }

  /** The values of segments; null for those that have been deleted meanwhile. */
  read(numbers: readonly number[], slot = this.#slot): Promise<(Buffer | null)[]> {
    return readAll(
      slot,
      numbers.map((n) => this.#key(n))
    )
  }

  /** Whether a segment that a read has missed is really gone. Reads may be stale, so only a write can tell. */
  async isGone(n: number): Promise<boolean> {
    return (await writeSlot(this.#slot, this.#key(n), TAKEN)).kind === 'written'
  }

  /**
   * Deletes dead segments. Call it only when this node certainly led after the last `add`: the catalog of a former
   * leader may call segments dead that its successor needs.
   */
  async sweep(): Promise<void> {
    const { dead, deleted, rows, swept } = this.catalog
    const [block, post] = STEPS.map((step) => this.#newest - (this.#newest % step)) as [number, number]
    const due = dead.filter((n) => n < post)
    if (due.length < SWEEP) return
    const slot = this.#slot
    const stays = (n: number) => n % BLOCK === 0 || (n % POST === 0 && n >= block)
    for (const n of due) if (stays(n)) await retry(slot, () => slot.lane.set(this.#key(n), TAKEN))
    const gone = due.filter((n) => !stays(n))
    // The posts of earlier blocks are no longer needed for the search.
    const live = new Set(rows.map(({ n }) => n))
    for (let n = swept; n < block; n += POST) if (!stays(n) && !live.has(n)) gone.push(n)
    await retry(slot, () => slot.lane.delete([...deleted, ...gone].map((n) => this.#key(n))))
    // The next segment stores this. Until then, another leader would delete them again, which is harmless.
    this.catalog = { ...this.catalog, dead: dead.filter((n) => !due.includes(n)), deleted: gone, swept: block }
  }
}
