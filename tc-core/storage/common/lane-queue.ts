// Keeps the order of one lane on a store that does not order calls itself: a write runs alone, and reads between two
// writes run together.
export type Kind = 'read' | 'write'

export class LaneQueue {
  readonly #waiting: { readonly kind: Kind; readonly go: () => void }[] = []
  #reading = 0
  #writing = false

  /** Resolves when all earlier calls that must not be overtaken have ended. The caller must call `leave` afterwards. */
  enter(kind: Kind): Promise<void> | undefined {
    if (this.#waiting.length === 0 && this.#mayStart(kind)) {
      this.#start(kind)
      return undefined
    }
    return new Promise((go) => this.#waiting.push({ kind, go }))
  }

  leave(kind: Kind): void {
    if (kind === 'write') this.#writing = false
    else this.#reading--
    for (let next = this.#waiting[0]; next && this.#mayStart(next.kind); next = this.#waiting[0]) {
      this.#waiting.shift()
      this.#start(next.kind)
      next.go()
    }
  }

  #mayStart(kind: Kind): boolean {
    return !this.#writing && (kind === 'read' || this.#reading === 0)
  }

  #start(kind: Kind): void {
    if (kind === 'write') this.#writing = true
    else this.#reading++
  }
}
