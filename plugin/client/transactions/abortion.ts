// Tells the work of a transaction that it is to be given up. Like an AbortController, but cheap: a signal is expensive,
// and most transactions need none.

export class Abortion {
  #controller: AbortController | undefined
  #aborted: { readonly reason: unknown } | undefined
  #listeners: Set<(reason: unknown) => void> | undefined

  get signal(): AbortSignal {
    this.#controller ??= new AbortController()
    if (this.#aborted) this.#controller.abort(this.#aborted.reason)
    return this.#controller.signal
  }

  /** Returns a function that removes the listener. */
  listen(listener: (reason: unknown) => void): () => void {
    const listeners = (this.#listeners ??= new Set()).add(listener)
    return () => void listeners.delete(listener)
  }

  /** Only the first call counts. */
  abort(reason: unknown): void {
    if (this.#aborted) return
    this.#aborted = { reason }
    for (const listener of this.#listeners ?? []) listener(reason)
    this.#controller?.abort(reason)
  }
}
