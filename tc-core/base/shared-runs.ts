// Work whose callers need a run that begins after their call, such as reading a log to its end. All calls during one
// run share the next one, so many callers cannot build up a queue.

export class SharedRuns {
  readonly #work: () => Promise<void>
  #current: Promise<void> | null = null
  #next: Promise<void> | null = null

  constructor(work: () => Promise<void>) {
    this.#work = work
  }

  get isRunning(): boolean {
    return this.#current !== null
  }

  run(): Promise<void> {
    if (!this.#current) return (this.#current = this.#work().finally(() => (this.#current = null)))
    const again = () => {
      this.#next = null
      return this.run()
    }
    return (this.#next ??= this.#current.then(again, again))
  }
}
