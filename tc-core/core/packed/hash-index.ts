// A table from hashes to numbers, without objects: several numbers may have the same hash. It grows page by page, so no
// operation takes long (extendible hashing).

/** A power of two. */
const SLOTS = 2048
const MASK = SLOTS - 1
/** Entries of a page before it is split. */
const FULL = 1280
/**
 * Limits for an entry's distance from its home slot, and for entries with the same hash. They are only reached by keys
 * that were chosen to collide.
 */
const MAX_DISTANCE = 256
const MAX_EQUAL = 32
/** Highest average load of a page when many entries are added at once, so that hardly any page has to be split. */
const NEARLY_FULL = 1150
/** If pages have fewer entries than this on average, splitting does not help, because too many hashes are alike. */
const SPARSE = 64

const NOTHING = new Int32Array(0)
/** Initial length of the buffer for entries that are added later. */
const LATER = 1024

class Page {
  /** For each entry its hash, and its number plus one. 0 is free. */
  readonly slots = new Int32Array(2 * SLOTS)
  count = 0
  /** How many of the highest bits all hashes of the page have in common. */
  readonly depth: number

  constructor(depth: number) {
    this.depth = depth
  }

  /** Returns false if there is no free slot near the home slot, or if too many entries have this hash. */
  add(hash: number, number: number): boolean {
    const { slots } = this
    let equal = 0
    for (let slot = hash & MASK, n = 0; n < MAX_DISTANCE; n++, slot = (slot + 1) & MASK) {
      if (slots[2 * slot + 1] === 0) {
        this.#put(slot, hash, number)
        return true
      }
      if (slots[2 * slot] === hash && ++equal === MAX_EQUAL) return false
    }
    return false
  }

  /** Adds an entry of a page that is being split. This never fails, but the entry may exceed MAX_DISTANCE. */
  move(hash: number, number: number): void {
    let slot = hash & MASK
    while (this.slots[2 * slot + 1] !== 0) slot = (slot + 1) & MASK
    this.#put(slot, hash, number)
  }

  #put(slot: number, hash: number, number: number): void {
    this.slots[2 * slot] = hash
    this.slots[2 * slot + 1] = number + 1
    this.count++
  }

  /** Moves later entries into the gap, so that each one is still found from its home slot. */
  remove(slot: number): void {
    const { slots } = this
    let gap = slot
    for (let next = (gap + 1) & MASK; slots[2 * next + 1] !== 0; next = (next + 1) & MASK) {
      const distance = (next - slots[2 * next]!) & MASK
      if (distance < ((next - gap) & MASK)) continue
      slots[2 * gap] = slots[2 * next]!
      slots[2 * gap + 1] = slots[2 * next + 1]!
      gap = next
    }
    slots[2 * gap + 1] = 0
    this.count--
  }
}

export class HashIndex {
  /**
   * The directory, indexed by the highest bits of the hash. Its length is a power of two, and neighbours may be the
   * same page.
   */
  #pages: Page[] = []
  #bits = 0
  size = 0
  /** Flattened (hash, number) pairs that {@link settle} will insert, and the used length of that array. */
  #later = NOTHING
  #laterSize = 0

  /**
   * Adds an entry with the next {@link settle}. For a million entries, this takes a fraction of the time: pages are
   * filled one after the other.
   */
  addLater(hash: number, number: number): void {
    if (this.#laterSize === this.#later.length) {
      const larger = new Int32Array(Math.max(LATER, 2 * this.#laterSize))
      larger.set(this.#later)
      this.#later = larger
    }
    this.#later[this.#laterSize++] = hash
    this.#later[this.#laterSize++] = number
  }

  get isSettled(): boolean {
    return this.#laterSize === 0
  }

  /** Inserts the entries of `addLater`. Returns the numbers that could not be inserted. */
  settle(): number[] {
    const entries = this.#later.subarray(0, this.#laterSize)
    // A small buffer is kept, because reading a snapshot may settle a few entries thousands of times.
    if (this.#later.length > LATER) this.#later = NOTHING
    this.#laterSize = 0
    if (this.size === 0) this.#clear(Math.ceil(Math.log2(Math.max(1, entries.length / 2 / NEARLY_FULL))))
    const ordered = entries.length > 2 * this.#pages.length ? this.#byPage(entries) : entries
    const failed: number[] = []
    for (let i = 0; i < ordered.length; i += 2)
      if (!this.add(ordered[i]!, ordered[i + 1]!)) failed.push(ordered[i + 1]!)
    return failed
  }

  /** The entries in the order of the pages that they belong to. */
  #byPage(entries: Int32Array): Int32Array {
    const shift = 31 - this.#bits
    const places = new Uint32Array(this.#pages.length + 1)
    for (let i = 0; i < entries.length; i += 2) places[((entries[i]! >>> 1) >>> shift) + 1]! += 2
    for (let page = 1; page < places.length; page++) places[page]! += places[page - 1]!
    const ordered = new Int32Array(entries.length)
    for (let i = 0; i < entries.length; i += 2) {
      const page = (entries[i]! >>> 1) >>> shift
      const place = places[page]!
      ordered[place] = entries[i]!
      ordered[place + 1] = entries[i + 1]!
      places[page] = place + 2
    }
    return ordered
  }

  /** Returns false, and adds nothing, if too many hashes are alike. */
  add(hash: number, number: number): boolean {
    if (this.#pages.length === 0) this.#clear(0)
    let page = this.#page(hash)
    while (page.count === FULL) {
      if (!this.#split(page, hash)) return false
      page = this.#page(hash)
    }
    if (!page.add(hash, number)) return false
    this.size++
    return true
  }

  /** The first number with this hash that fits; -1 if there is none. */
  find(hash: number, fits: (number: number) => boolean): number {
    if (this.size === 0) return -1
    const { slots } = this.#page(hash)
    for (let slot = hash & MASK; ; slot = (slot + 1) & MASK) {
      const number = slots[2 * slot + 1]! - 1
      if (number < 0 || (slots[2 * slot] === hash && fits(number))) return number
    }
  }

  /** Does nothing if there is no such entry. */
  remove(hash: number, number: number): void {
    if (this.size === 0) return
    const page = this.#page(hash)
    const { slots } = page
    let slot = hash & MASK
    while (slots[2 * slot + 1] !== number + 1 || slots[2 * slot] !== hash) {
      if (slots[2 * slot + 1] === 0) return
      slot = (slot + 1) & MASK
    }
    page.remove(slot)
    // An empty index frees its pages, which a peak of load may have left behind.
    if (--this.size === 0) this.#pages = []
  }

  /** Begins with 2 ** bits pages. */
  #clear(bits: number): void {
    this.#pages = Array.from({ length: 2 ** bits }, () => new Page(bits))
    this.#bits = bits
  }

  #page(hash: number): Page {
    return this.#pages[(hash >>> 1) >>> (31 - this.#bits)]!
  }

  /** Divides the entries of a page among two. */
  #split(page: Page, hash: number): boolean {
    const { depth, slots } = page
    if (depth === this.#bits) {
      if (this.#pages.length * SPARSE > this.size) return false
      this.#pages = this.#pages.flatMap((page) => [page, page])
      this.#bits++
    }
    const halves = [new Page(depth + 1), new Page(depth + 1)] as const
    for (let slot = 0; slot < SLOTS; slot++) {
      const number = slots[2 * slot + 1]! - 1
      const of = slots[2 * slot]!
      if (number >= 0) halves[(of >>> (31 - depth)) & 1]!.move(of, number)
    }
    const width = 2 ** (this.#bits - depth)
    const first = Math.floor(((hash >>> 1) >>> (31 - this.#bits)) / width) * width
    this.#pages.fill(halves[0], first, first + width / 2)
    this.#pages.fill(halves[1], first + width / 2, first + width)
    return true
  }
}
