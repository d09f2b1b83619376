// Keeps one copy of equal texts. Thousands of transactions name the same few applications, resources and clients, and
// each request or log record brings its own copy.

/** Maximum texts in the pool. When it is full, it is cleared. */
const MAX_TEXTS = 2048
/** Longer texts are rarely equal. */
const MAX_LENGTH = 256

export class StringPool {
  readonly #known = new Map<string, string>()

  get size(): number {
    return this.#known.size
  }

  /** Returns the first copy of the text. */
  intern(text: string): string {
    const known = this.#known.get(text)
    if (known !== undefined) return known
    if (text.length <= MAX_LENGTH) {
      if (this.#known.size === MAX_TEXTS) this.#known.clear()
      this.#known.set(text, text)
    }
    return text
  }
}
