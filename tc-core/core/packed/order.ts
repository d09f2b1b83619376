// A sorted map from the sequences of items to the numbers of their records, in typed arrays. Any entry can be added or
// removed at any time, and no operation takes long.

const PAGE = 4096

interface Page {
  readonly sequences: Float64Array
  readonly numbers: Uint32Array
  count: number
}

export interface Entry {
  sequence: number
  number: number
}

export class Order {
  /** Invariant: no page is empty. */
  readonly #pages: Page[] = []
  readonly #entry: Entry = { sequence: 0, number: 0 }
  /** Where {@link after} found its entry. Snapshots ask for one after the other, a million times. */
  #page = 0
  #place = 0
  size = 0

  /** Adds a number, or replaces the one with this sequence. */
  set(sequence: number, number: number): void {
    let at = this.#isLast(sequence) ? this.#pages.length - 1 : this.#pageOf(sequence)
    if (at < 0) {
      if (this.#pages.length === 0) this.#pages.push(newPage())
      at = 0
    }
    let page = this.#pages[at]!
    let place = placeOf(page, sequence)
    if (place < page.count && page.sequences[place] === sequence) {
      page.numbers[place] = number
      return
    }
    if (page.count === PAGE) {
      // Most numbers are added at the end: then the pages stay full.
      const half = place === PAGE && at === this.#pages.length - 1 ? PAGE : PAGE / 2
      const next = newPage()
      move(page, half, next)
      this.#pages.splice(at + 1, 0, next)
      if (place >= half) {
        page = next
        place -= half
      }
    }
    // Skip these calls if there is nothing to copy, because even then they take longer than all the rest.
    if (place < page.count) {
      page.sequences.copyWithin(place + 1, place, page.count)
      page.numbers.copyWithin(place + 1, place, page.count)
    }
    page.sequences[place] = sequence
    page.numbers[place] = number
    page.count++
    this.size++
  }

  delete(sequence: number): void {
    const at = this.#pageOf(sequence)
    const page = this.#pages[at]
    if (!page) return
    const place = placeOf(page, sequence)
    if (place === page.count || page.sequences[place] !== sequence) return
    page.sequences.copyWithin(place, place + 1, page.count)
    page.numbers.copyWithin(place, place + 1, page.count)
    page.count--
    this.size--
    if (page.count === 0) this.#pages.splice(at, 1)
    else if (page.count < PAGE / 4) {
      this.#merge(at)
      // Try the previous page too. Mostly the oldest entries are removed, so the next page is still full, while a few
      // have stayed in the previous one.
      if (at > 0) this.#merge(at - 1)
    }
  }

  /** The first entry after this sequence; null if there is none. The next call changes the same object. */
  after(sequence: number): Readonly<Entry> | null {
    const isNext = isAt(this.#pages[this.#page], this.#place, sequence)
    let at = isNext ? this.#page : Math.max(0, this.#pageOf(sequence))
    let page = this.#pages[at]
    if (!page) return null
    let place = isNext ? this.#place : placeOf(page, sequence)
    if (isAt(page, place, sequence)) place++
    if (place === page.count) {
      page = this.#pages[++at]
      place = 0
    }
    if (!page) return null
    this.#page = at
    this.#place = place
    this.#entry.sequence = page.sequences[place]!
    this.#entry.number = page.numbers[place]!
    return this.#entry
  }

  /** A shortcut for the usual case, in which an entry is added at the end. */
  #isLast(sequence: number): boolean {
    const last = this.#pages.at(-1)
    return last !== undefined && last.sequences[last.count - 1]! < sequence
  }

  /** Joins a page with the next one if both have few entries. */
  #merge(first: number): void {
    const [page, next] = [this.#pages[first], this.#pages[first + 1]]
    if (!page || !next || page.count + next.count > PAGE / 2) return
    page.sequences.set(next.sequences.subarray(0, next.count), page.count)
    page.numbers.set(next.numbers.subarray(0, next.count), page.count)
    page.count += next.count
    this.#pages.splice(first + 1, 1)
  }

  /** Index of the last page that begins at this sequence or before; -1 if there is none. */
  #pageOf(sequence: number): number {
    let low = 0
    let high = this.#pages.length
    while (low < high) {
      const middle = (low + high) >> 1
      if (this.#pages[middle]!.sequences[0]! <= sequence) low = middle + 1
      else high = middle
    }
    return low - 1
  }
}

function newPage(): Page {
  return { sequences: new Float64Array(PAGE), numbers: new Uint32Array(PAGE), count: 0 }
}

function isAt(page: Page | undefined, place: number, sequence: number): boolean {
  return page !== undefined && place < page.count && page.sequences[place] === sequence
}

/** Index of the first entry of this sequence or a later one. */
function placeOf({ sequences, count }: Page, sequence: number): number {
  if (count > 0 && sequences[count - 1]! < sequence) return count
  let low = 0
  let high = count
  while (low < high) {
    const middle = (low + high) >> 1
    if (sequences[middle]! < sequence) low = middle + 1
    else high = middle
  }
  return low
}

/** Moves the entries from `half` on to an empty page. */
function move(from: Page, half: number, to: Page): void {
  to.sequences.set(from.sequences.subarray(half, from.count))
  to.numbers.set(from.numbers.subarray(half, from.count))
  to.count = from.count - half
  from.count = half
}
