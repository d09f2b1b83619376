// Iterates over a collection as it was at one moment, while it goes on changing (copy on write).
import { type Timed, Timers } from '../model/timers.ts'

export interface Numbered {
  /** Grows from one to the next. */
  readonly sequence: number
}

/** A live collection in the order of its items. */
export interface Live<T> {
  /** The first item after this sequence, as it is now. */
  after(sequence: number): T | null
}

/** A copy that is returned when its sequence is reached. */
interface Kept<T> extends Timed {
  readonly item: T
}

/**
 * @typeParam T what can change
 * @typeParam P what cannot, and need not be copied
 */
export class Capture<T extends Numbered, P extends Numbered = never> {
  readonly #live: Live<T | P>
  readonly #last: number
  readonly #copy: (item: T) => T
  /** Copies of items that changed or were removed before their turn, by sequence. */
  readonly #kept = new Timers<Kept<T>>()
  readonly #isKept = new Set<number>()
  #done = 0

  /**
   * @param last sequence of the last item that belongs to the capture
   * @param copy copies what can change in an item; the rest may be shared
   */
  constructor(live: Live<T | P>, last: number, copy: (item: T) => T) {
    this.#live = live
    this.#last = last
    this.#copy = copy
  }

  /** Call this before an item changes or is removed. */
  keep(item: T): void {
    const { sequence } = item
    if (sequence > this.#last || sequence <= this.#done) return
    if (this.#isKept.has(sequence)) return
    this.#isKept.add(sequence)
    this.#kept.set({ item: this.#copy(item), at: 0, heapIndex: -1 }, sequence)
  }

  /**
   * Returns the next item, or null at the end. `keep` ignores the item from then on, so a caller that uses it later has
   * to copy it.
   */
  next(): T | P | null {
    const live = this.#live.after(this.#done)
    const ahead = live && live.sequence <= this.#last ? live : null
    // An item that has changed is also still in the live collection. Its copy takes precedence.
    const kept = this.#kept.takeDue(ahead?.sequence ?? this.#last)
    if (kept) {
      this.#isKept.delete(kept.at)
      this.#done = kept.at
      return kept.item
    }
    if (ahead) this.#done = ahead.sequence
    return ahead
  }
}
