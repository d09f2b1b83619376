// Collects the writes that all lanes make at the same time into groups. While one group is in flight, the next one
// fills.

interface Options<Write> {
  readonly maxWrites: number
  /** Limit for the size of a group. A single write may exceed it. */
  readonly maxBytes: number
  bytesOf(write: Write): number
  /** Tells each write its outcome, and never rejects. */
  send(group: Write[]): Promise<void>
}

export class WriteGroups<Write extends { readonly key: string }> {
  readonly #options: Options<Write>
  #waiting: Write[] = []
  #isBusy = false

  constructor(options: Options<Write>) {
    this.#options = options
  }

  add(write: Write): void {
    this.#waiting.push(write)
    this.#schedule()
  }

  /** Removes the writes that have not been sent. */
  takeWaiting(): Write[] {
    return this.#waiting.splice(0)
  }

  /** Sends at the end of this turn of the event loop, because all fragments flush in the same turn. */
  #schedule(): void {
    if (this.#isBusy || this.#waiting.length === 0) return
    this.#isBusy = true
    setImmediate(async () => {
      await this.#options.send(this.#takeGroup())
      this.#isBusy = false
      this.#schedule()
    })
  }

  /** The oldest writes that fit together. One request cannot write a key twice. */
  #takeGroup(): Write[] {
    const { maxWrites, maxBytes, bytesOf } = this.#options
    const group = new Map<string, Write>()
    let bytes = 0
    this.#waiting = this.#waiting.filter((write) => {
      const fits = group.size === 0 || (group.size < maxWrites && bytes + bytesOf(write) <= maxBytes)
      if (!fits || group.has(write.key)) return true
      bytes += bytesOf(write)
      group.set(write.key, write)
      return false
    })
    return [...group.values()]
  }
}
