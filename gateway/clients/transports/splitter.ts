// Cuts a byte stream into pieces whose first bytes say how large they are.
import { Writer } from '../../../tc-core/base/bytes.ts'

export class Splitter {
  readonly #headBytes: number
  readonly #sizeOf: (head: Buffer) => number
  /** The beginning of an incomplete piece. */
  #rest: Writer | null = null

  /** @param sizeOf gives the size of a piece with its head. It must throw if that is too large to keep */
  constructor(headBytes: number, sizeOf: (head: Buffer) => number) {
    this.#headBytes = headBytes
    this.#sizeOf = sizeOf
  }

  get heldBytes(): number {
    return this.#rest?.pos ?? 0
  }

  get held(): Buffer | undefined {
    return this.#rest?.written
  }

  /** Returns the pieces that this chunk completes. */
  push(chunk: Buffer): Buffer[] {
    this.#rest?.raw(chunk)
    let bytes = this.#rest?.written ?? chunk
    const pieces: Buffer[] = []
    while (bytes.length >= this.#headBytes) {
      const size = this.#sizeOf(bytes)
      if (size > bytes.length) break
      pieces.push(bytes.subarray(0, size))
      bytes = bytes.subarray(size)
    }
    if (this.#rest && pieces.length === 0) return pieces
    this.#rest = bytes.length > 0 ? new Writer(bytes.length) : null
    this.#rest?.raw(bytes)
    return pieces
  }

  clear(): void {
    this.#rest = null
  }
}
