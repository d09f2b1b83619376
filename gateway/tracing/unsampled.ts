// What a gateway remembers of a Java server's transactions that it does not trace. At a high load that is nearly all of
// them, and maps by XID took 4 % of its CPU time. So they are known by the last digits of their XIDs.

/**
 * This many digits make a small integer for V8. Servers count up, so two recent XIDs hardly ever share them, and if
 * they do, only a trace is missing.
 */
const DIGITS = 9
/** A transaction is forgotten when another one needs its slot. Its XID then decides once more whether it is traced. */
const SLOTS = 2 ** 16

export function keyOf(xid: string): number {
  let key = 0
  for (let i = Math.max(0, xid.length - DIGITS); i < xid.length; i++) key = key * 10 + (xid.charCodeAt(i) & 15)
  return key + 1
}

export class Unsampled {
  readonly #keys = new Int32Array(SLOTS)

  add(xid: string): void {
    const key = keyOf(xid)
    this.#keys[key % SLOTS] = key
  }

  has(xid: string): boolean {
    const key = keyOf(xid)
    return this.#keys[key % SLOTS] === key
  }
}
