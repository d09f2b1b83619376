// A set of things in progress that somebody can wait for.

export class Running<T> implements Iterable<T> {
  readonly #items = new Set<T>()
  #empty: PromiseWithResolvers<void> | undefined

  get size(): number {
    return this.#items.size
  }

  [Symbol.iterator](): Iterator<T> {
    return this.#items.values()
  }

  add(item: T): void {
    this.#items.add(item)
  }

  delete(item: T): void {
    this.#items.delete(item)
    if (this.#items.size > 0) return
    this.#empty?.resolve()
    this.#empty = undefined
  }

  /** Resolves as soon as nothing is in progress. */
  async ended(): Promise<void> {
    if (this.#items.size > 0) await (this.#empty ??= Promise.withResolvers()).promise
  }
}
