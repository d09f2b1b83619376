// Two upstreams that must never serve open transactions of one group at the same time, and the judge who watches them.
import type { Message } from '../java/peer.ts'

const OPEN = 1
const FINISHED = 15

export class Judge {
  readonly breaches: string[] = []
  readonly sides: Side[] = []
  begun = 0

  began(side: Side, group: string): void {
    this.begun++
    for (const other of this.sides)
      if (other !== side && other.openOf([group]).length > 0)
        this.breaches.push(`${side.name} begins a transaction of ${group} while ${other.name} has open ones`)
  }
}

/** The transactions of one upstream. */
export class Side {
  readonly name: string
  readonly #judge: Judge
  readonly #open = new Map<string, { readonly group: string; readonly since: number }>()
  readonly #now: () => number
  #last = 0

  constructor(name: string, judge: Judge, now: () => number) {
    this.name = name
    this.#judge = judge
    this.#now = now
    judge.sides.push(this)
  }

  openOf(groups: readonly string[]): { readonly xid: string; readonly age: number }[] {
    return [...this.#open].flatMap(([xid, { group, since }]) =>
      groups.includes(group) ? { xid, age: this.#now() - since } : []
    )
  }

  /** Ends transactions that have been open for longer than `ms`: nobody commits them. */
  expire(ms: number): void {
    for (const [xid, { since }] of this.#open) if (this.#now() - since > ms) this.#open.delete(xid)
  }

  /** Carries out a request and returns its result. */
  handle({ type, xid }: Message, group: string, proposed = ''): Message {
    const result = { type: type + 1, resultCode: 1 }
    if (type === 1) {
      const begun = proposed || `${this.name}:${++this.#last}`
      this.#judge.began(this, group)
      this.#open.set(begun, { group, since: this.#now() })
      return { ...result, xid: begun }
    }
    const isOpen = this.#open.has(xid)
    if (type === 7 || type === 9) this.#open.delete(xid)
    if (type === 15) return { ...result, globalStatus: isOpen ? OPEN : FINISHED }
    return { ...result, globalStatus: isOpen ? (type === 7 ? 9 : 11) : FINISHED }
  }
}
