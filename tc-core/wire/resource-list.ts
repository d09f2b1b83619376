// The resource ids that an RM connection serves. Clients send them separated by commas, although an id may contain
// commas itself, such as a JDBC URL with several hosts.

/** Splits a client's list. An id that contains commas becomes several parts, which belong together in this order. */
export function splitResourceIds(list: string): string[] {
  return list.split(',').filter((part) => part !== '')
}

/** Approximate memory per part, here and in the index, without its characters (bytes). */
const PART_BYTES = 200

/** Upper estimate of the memory that a list will need, calculated before it is split. */
export function bytesOfList(list: string): number {
  let bytes = 2 * list.length + PART_BYTES
  for (let at = list.indexOf(','); at >= 0; at = list.indexOf(',', at + 1)) bytes += PART_BYTES
  return bytes
}

/**
 * Several parts that were registered together, with a comma on both sides of each. An id with commas is a substring of
 * one of these lists.
 */
interface JoinedParts {
  text: string
}

const NO_LISTS: ReadonlySet<JoinedParts> = new Set()

export class ResourceList {
  /** Each part with the lists that contain it, so that an id is found without searching all lists. */
  readonly #parts = new Map<string, ReadonlySet<JoinedParts>>()
  readonly #lists = new Set<JoinedParts>()
  #partBytes = 0
  #listBytes = 0

  /** Approximate memory of all entries. */
  get bytes(): number {
    return this.#partBytes + this.#listBytes
  }

  /** The number of parts. */
  get size(): number {
    return this.#parts.size
  }

  has(resourceId: string): boolean {
    if (!resourceId.includes(',')) return this.#parts.has(resourceId)
    return this.#listsWith(splitResourceIds(resourceId)).length > 0
  }

  /** The lists that contain these parts next to each other. Searches only the lists of the rarest part. */
  #listsWith(parts: readonly string[]): JoinedParts[] {
    const places = parts.map((part) => this.#parts.get(part) ?? NO_LISTS)
    const fewest = places.reduce((a, b) => (b.size < a.size ? b : a), places[0] ?? NO_LISTS)
    if (fewest.size === 0) return []
    const id = textOf(parts)
    return [...fewest].filter(({ text }) => text.includes(id))
  }

  add(parts: readonly string[]): void {
    const isKnown = parts.length < 2 || this.#listsWith(parts).length > 0
    for (const part of parts) {
      if (this.#parts.has(part)) continue
      this.#parts.set(part, NO_LISTS)
      this.#partBytes += part.length + PART_BYTES
    }
    if (isKnown) return
    const list: JoinedParts = { text: '' }
    this.#lists.add(list)
    this.#write(list, textOf(parts))
    for (const part of parts) {
      const places = this.#parts.get(part)!
      if (places === NO_LISTS) this.#parts.set(part, new Set([list]))
      else (places as Set<JoinedParts>).add(list)
    }
  }

  #write(list: JoinedParts, text: string): void {
    this.#listBytes += text.length - list.text.length
    list.text = text
    if (text !== ',') return
    this.#listBytes--
    this.#lists.delete(list)
  }

  /** Removes an id. Returns the parts that no other id contains. */
  drop(parts: readonly string[]): string[] {
    const lists = this.#listsWith(parts)
    const removed = lists.length > 0 ? this.#dropId(lists, parts) : this.#dropEach(parts)
    for (const part of removed) if (this.#parts.delete(part)) this.#partBytes -= part.length + PART_BYTES
    return removed
  }

  /** Two ids may begin with the same hosts. Those parts stay for the other id. */
  #dropId(lists: readonly JoinedParts[], parts: readonly string[]): string[] {
    const id = textOf(parts)
    for (const list of lists) this.#write(list, without(list.text, id))
    return parts.filter((part) => {
      const places = this.#parts.get(part) as Set<JoinedParts>
      for (const list of lists) if (!list.text.includes(`,${part},`)) places.delete(list)
      return places.size === 0
    })
  }

  #dropEach(parts: readonly string[]): string[] {
    const removed = new Set(parts.filter((part) => this.#parts.has(part)))
    const touched = new Set([...removed].flatMap((part) => [...this.#parts.get(part)!]))
    for (const list of touched) {
      const remaining = splitResourceIds(list.text).filter((part) => !removed.has(part))
      this.#write(list, remaining.length > 0 ? textOf(remaining) : ',')
    }
    return [...removed]
  }

  /** All entries as lists that have the same meaning when they are added elsewhere. */
  lists(): string[][] {
    const single = [...this.#parts].flatMap(([part, places]) => (places.size === 0 ? [[part]] : []))
    return [...[...this.#lists].map(({ text }) => splitResourceIds(text)), ...single]
  }
}

function textOf(parts: readonly string[]): string {
  return `,${parts.join()},`
}

function without(list: string, id: string): string {
  while (list.includes(id)) list = list.replace(id, () => ',')
  return list
}
