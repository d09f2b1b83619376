// Operations in progress, by key and oldest first. Callers can wait until all have ended.

const MIN_DELETIONS = 256

export class Running<Key, Value = Key> {
  #items = new Map<Key, Value>()
  #deletions = 0
  #empty: PromiseWithResolvers<void> | undefined

  get size(): number {
    return this.#items.size
  }

  /** A copy, so that items can be deleted meanwhile. */
  entries(): [Key, Value][] {
    return [...this.#items]
  }

  get(key: Key): Value | undefined {
    return this.#items.get(key)
  }

  set(key: Key, value: Value): void {
    this.#items.set(key, value)
  }

  delete(key: Key): void {
    this.#items.delete(key)
    // V8 links each outgrown table of a Map to the next. Once one is in the old generation, all later ones survive
    // every scavenge with their contents, and the heap grows several times as large. A new Map ends that chain.
    if (++this.#deletions > MIN_DELETIONS + 4 * this.#items.size) {
      this.#items = new Map(this.#items)
      this.#deletions = 0
    }
    if (this.#items.size > 0) return
    this.#empty?.resolve()
    this.#empty = undefined
  }

  /** Resolves as soon as nothing is in progress. */
  async ended(): Promise<void> {
    if (this.#items.size > 0) await (this.#empty ??= Promise.withResolvers()).promise
  }
}
