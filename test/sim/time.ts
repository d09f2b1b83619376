// Virtual time. Events run in the order of their time, and of their creation if the time is the same. Each event is a separate immediate of Node, so
// all ticks and promises are completed between two events.

export interface Event {
  readonly at: number
  readonly order: number
  /** Null if the event is cancelled. */
  run: (() => void) | null
}

/** Number of immediates that are queued together, so that Node needs only one turn of its event loop for all of them. */
const BATCH = 128

export class Time {
  /** Time since the beginning of the run (ms, with fractions). */
  now = 0
  /** Number of events so far. */
  events = 0
  /** Set it to 1 if the code under test waits for real immediates, which would otherwise be a whole batch late. */
  batch = BATCH
  readonly #heap: Event[] = []
  #order = 0
  #high = 0x9e3779b9
  #low = 0x85ebca6b

  at(at: number, run: () => void): Event {
    const event = { at: Math.max(at, this.now), order: ++this.#order, run }
    this.#push(event)
    return event
  }

  after(ms: number, run: () => void): Event {
    return this.at(this.now + ms, run)
  }

  /** Adds a number to the hash of the run. */
  mix(n: number): void {
    this.#low = Math.imul(this.#low ^ n, 0x01000193) + this.#high
    this.#high = Math.imul(this.#high ^ (this.#low >>> 15), 0x85ebca6b) ^ this.#low
  }

  /** A hash of all events so far. Two runs are the same if their hashes are. */
  get hash(): string {
    return [this.#high, this.#low].map((n) => (n >>> 0).toString(16).padStart(8, '0')).join('')
  }

  /** Runs events until `stop` returns true or there are none left. Rejects if an event throws. */
  run(stop: () => boolean): Promise<void> {
    return new Promise((resolve, reject) => {
      let ended = false
      const end = (how: () => void) => {
        ended = true
        how()
      }
      const next = () => {
        if (ended) return
        if (stop()) return end(resolve)
        const event = this.#pop()
        if (!event) return end(resolve)
        this.now = event.at
        this.events++
        this.mix(event.order ^ (event.at * 1000))
        try {
          event.run?.()
        } catch (error) {
          end(() => reject(error as Error))
        }
      }
      const batch = () => {
        for (let n = 0; n < this.batch; n++) setImmediate(next)
        setImmediate(() => ended || batch())
      }
      batch()
    })
  }

  #push(event: Event): void {
    const heap = this.#heap
    let place = heap.length
    heap.push(event)
    while (place > 0) {
      const parent = (place - 1) >> 1
      if (isBefore(heap[parent]!, event)) break
      heap[place] = heap[parent]!
      place = parent
    }
    heap[place] = event
  }

  /** The next event that is not cancelled. */
  #pop(): Event | undefined {
    const heap = this.#heap
    for (;;) {
      const first = heap[0]
      const last = heap.pop()
      if (!first || !last) return undefined
      if (first !== last) this.#siftDown(last)
      if (first.run) return first
    }
  }

  #siftDown(event: Event): void {
    const heap = this.#heap
    let place = 0
    for (;;) {
      let child = place * 2 + 1
      if (child >= heap.length) break
      if (child + 1 < heap.length && isBefore(heap[child + 1]!, heap[child]!)) child++
      if (isBefore(event, heap[child]!)) break
      heap[place] = heap[child]!
      place = child
    }
    heap[place] = event
  }
}

function isBefore(a: Event, b: Event): boolean {
  return a.at < b.at || (a.at === b.at && a.order < b.order)
}
