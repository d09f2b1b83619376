// What a gateway remembers of a Java server's transactions that it does not trace. At a high load that is nearly all of them, and maps by XID took
// 4 % of its CPU time. So they are known by the last digits of their XIDs.
import { RecentMap } from '../../tc-core/base/collections.ts'
import type { Client } from '../../tc-core/link/contract.ts'

/** Their number is a small integer for V8. Servers count up, so two recent XIDs hardly ever share them, and then only a trace is missing. */
const DIGITS = 9
/** A transaction is forgotten when another one needs its slot. Its XID then decides once more whether it is traced. */
const SLOTS = 2 ** 16
/** Open transactions may still get an outline. Most end before their slot is needed; the others move to a map. */
const OPEN_SLOTS = 512
const MAX_SLOW = 2_000

export interface Begun {
  readonly xid: string
  readonly name: string
  readonly client: Client
  readonly since: number
  hasOutline: boolean
}

function keyOf(xid: string): number {
  let key = 0
  for (let i = Math.max(0, xid.length - DIGITS); i < xid.length; i++) key = key * 10 + (xid.charCodeAt(i) & 15)
  return key + 1
}

export class Unsampled {
  readonly #keys = new Int32Array(SLOTS)
  readonly #open = new Array<Begun | undefined>(OPEN_SLOTS).fill(undefined)
  readonly #slow = new RecentMap<string, Begun>(MAX_SLOW)

  add(xid: string): void {
    const key = keyOf(xid)
    this.#keys[key % SLOTS] = key
  }

  has(xid: string): boolean {
    const key = keyOf(xid)
    return this.#keys[key % SLOTS] === key
  }

  began(begun: Begun): void {
    const slot = keyOf(begun.xid) % OPEN_SLOTS
    const older = this.#open[slot]
    if (older) this.#slow.set(older.xid, older)
    this.#open[slot] = begun
  }

  /** Undefined unless the transaction began here and is open. */
  beginOf(xid: string): Begun | undefined {
    const begun = this.#open[keyOf(xid) % OPEN_SLOTS]
    return begun?.xid === xid ? begun : this.#slow.get(xid)
  }

  ended(begun: Begun): void {
    const slot = keyOf(begun.xid) % OPEN_SLOTS
    if (this.#open[slot] === begun) this.#open[slot] = undefined
    else this.#slow.delete(begun.xid)
  }
}
